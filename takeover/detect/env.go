package detect

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// environment is the part of a container's environment that is the same on all nodes.
type environment struct {
	values      map[string]string
	fromSecrets []string // see Cluster.SecretEnv
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]+\)`)

// resolveEnv follows the kubelet: env overrides envFrom, and a value may refer to earlier variables as $(NAME).
func resolveEnv(ctx context.Context, client *Client, namespace string, c *corev1.Container) (environment, error) {
	env := environment{values: map[string]string{}}
	configMaps := map[string]map[string]string{}
	read := func(name string, optional *bool) (map[string]string, error) {
		if data, ok := configMaps[name]; ok {
			return data, nil
		}
		m, err := client.Core.CoreV1().ConfigMaps(namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) && optional != nil && *optional {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("ConfigMap %s/%s, which the container %s needs: %w", namespace, name, c.Name, err)
		}
		configMaps[name] = m.Data
		return m.Data, nil
	}
	for _, from := range c.EnvFrom {
		if from.ConfigMapRef == nil {
			env.fromSecrets = append(env.fromSecrets, from.Prefix+"*")
			continue
		}
		data, err := read(from.ConfigMapRef.Name, from.ConfigMapRef.Optional)
		if err != nil {
			return env, err
		}
		for key, value := range data {
			env.values[from.Prefix+key] = value
		}
	}
	for _, v := range c.Env {
		switch from := v.ValueFrom; {
		case from == nil:
			env.values[v.Name] = reference.ReplaceAllStringFunc(v.Value, env.expand)
		case from.ConfigMapKeyRef != nil:
			ref := from.ConfigMapKeyRef
			data, err := read(ref.Name, ref.Optional)
			if err != nil {
				return env, err
			}
			if value, ok := data[ref.Key]; ok {
				env.values[v.Name] = value
			} else if ref.Optional == nil || !*ref.Optional {
				return env, fmt.Errorf("ConfigMap %s/%s has no key %q, so the container %s cannot start; restore the key", namespace, ref.Name, ref.Key, c.Name)
			}
		default:
			delete(env.values, v.Name)
			if from.SecretKeyRef != nil {
				env.fromSecrets = append(env.fromSecrets, v.Name)
			}
		}
	}
	return env, nil
}

func (e environment) expand(ref string) string {
	if ref == "$$" {
		return "$"
	}
	if value, ok := e.values[ref[2:len(ref)-1]]; ok {
		return value
	}
	return ref
}

var credential = regexp.MustCompile(`(?i)password|token|secret|_proxy$|etcd_?(key|username|endpoints)`)

// public omits the variables that may hold credentials, because the result is printed and stored in a ConfigMap (I7).
func (e environment) public() map[string]string {
	out := maps.Clone(e.values)
	maps.DeleteFunc(out, func(name, _ string) bool { return credential.MatchString(name) })
	return out
}

// FelixEnv returns the variable for a parameter of Felix, which ignores the case of names.
func FelixEnv(env map[string]string, parameter string) string {
	for name, value := range env {
		if strings.EqualFold(name, "FELIX_"+parameter) {
			return value
		}
	}
	return ""
}

// IsTrue reports whether Felix reads text as the boolean true.
func IsTrue(text string) bool {
	return slices.Contains([]string{"true", "1", "yes", "y", "t"}, strings.ToLower(text))
}
