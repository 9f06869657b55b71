package detect

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// environment is a container's environment.
type environment struct {
	values      map[string]string // the same on all nodes
	perNode     map[string]string // see Cluster.NodeEnv
	fromSecrets []string          // see Cluster.SecretEnv
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]+\)`)

// resolveEnv follows the kubelet: env overrides envFrom, and a value may refer to earlier variables as $(NAME).
func resolveEnv(ctx context.Context, client *Client, ds *appsv1.DaemonSet, c *corev1.Container) (environment, error) {
	env, namespace := environment{values: map[string]string{}, perNode: map[string]string{}}, ds.Namespace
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
			env.expand(v.Name, v.Value)
		case from.FieldRef != nil:
			value, perNode := podField(ds, from.FieldRef.FieldPath)
			env.set(v.Name, value, perNode)
		case from.ConfigMapKeyRef != nil:
			ref := from.ConfigMapKeyRef
			data, err := read(ref.Name, ref.Optional)
			if err != nil {
				return env, err
			}
			if value, ok := data[ref.Key]; ok {
				env.set(v.Name, value, false)
			} else if ref.Optional == nil || !*ref.Optional {
				return env, fmt.Errorf("ConfigMap %s/%s has no key %q, so the container %s cannot start; restore the key", namespace, ref.Name, ref.Key, c.Name)
			}
		case from.SecretKeyRef != nil:
			env.hide(v.Name)
		default: // a resource limit or a file
			env.set(v.Name, "$(valueFrom)", true)
		}
	}
	return env, nil
}

func (e *environment) set(name, value string, perNode bool) {
	e.unset(name)
	if perNode {
		e.perNode[name] = value
	} else {
		e.values[name] = value
	}
}

func (e *environment) unset(name string) {
	delete(e.values, name)
	delete(e.perNode, name)
	e.fromSecrets = slices.DeleteFunc(e.fromSecrets, func(s string) bool { return s == name })
}

func (e *environment) hide(name string) {
	e.unset(name)
	e.fromSecrets = append(e.fromSecrets, name)
}

// expand sets a variable. It is per node or secret if a variable in its text is.
func (e *environment) expand(name, text string) {
	perNode, secret := false, false
	text = reference.ReplaceAllStringFunc(text, func(ref string) string {
		if ref == "$$" {
			return "$"
		}
		other := ref[2 : len(ref)-1]
		if value, ok := e.values[other]; ok {
			return value
		}
		if value, ok := e.perNode[other]; ok {
			perNode = true
			return value
		}
		secret = secret || slices.Contains(e.fromSecrets, other)
		return ref
	})
	if e.set(name, text, perNode); secret {
		e.hide(name)
	}
}

var credential = regexp.MustCompile(`(?i)password|token|secret|_proxy$|etcd_?(key|username|endpoints)`)

// public omits the variables that may hold credentials, because the result is printed and stored in a ConfigMap (I7).
func public(variables map[string]string) map[string]string {
	out := maps.Clone(variables)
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
