package detect

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// MultusContainer has the settings of one container of Multus.
type MultusContainer struct {
	Name string // of the DaemonSet, as NAMESPACE/NAME
	// Flags are those of the thin plugin's installer. A flag without a value is "true".
	Flags map[string]string
	// Daemon is the configuration of the thick plugin, or nil.
	Daemon *MultusDaemon
	// Config is the network configuration that is installed instead of a generated one, and ConfigFile is its name.
	Config, ConfigFile string
	// HostPaths maps the mount points of host directories to these directories.
	HostPaths map[string]string
}

// MultusDaemon has the keys of daemon-config.json that affect a takeover.
type MultusDaemon struct {
	ChrootDir              string `json:"chrootDir"`
	ConfigFile             string `json:"multusConfigFile"`
	ReadinessIndicatorFile string `json:"readinessindicatorfile"`
	ClusterNetwork         string `json:"clusterNetwork"`
}

// Multus reads the settings of the DaemonSets of Multus.
func (c *Cluster) Multus(ctx context.Context, client *Client) (out []MultusContainer, err error) {
	for _, ds := range c.multus {
		for _, container := range ds.Spec.Template.Spec.Containers {
			m := MultusContainer{Name: ds.Namespace + "/" + ds.Name, Flags: parseFlags(slices.Concat(container.Command, container.Args))}
			if err := m.read(ctx, client, ds, container.VolumeMounts); err != nil {
				return nil, fmt.Errorf("DaemonSet %s: %w", m.Name, err)
			}
			out = append(out, m)
		}
	}
	return out, nil
}

func (m *MultusContainer) read(ctx context.Context, client *Client, ds *appsv1.DaemonSet, mounts []corev1.VolumeMount) error {
	m.HostPaths = map[string]string{}
	files := map[string]string{}
	for _, mount := range mounts {
		for _, v := range ds.Spec.Template.Spec.Volumes {
			switch {
			case v.Name != mount.Name:
			case v.HostPath != nil:
				m.HostPaths[path.Clean(mount.MountPath)] = path.Join(v.HostPath.Path, mount.SubPath)
			case v.ConfigMap != nil:
				cm, err := client.Core.CoreV1().ConfigMaps(ds.Namespace).Get(ctx, v.ConfigMap.Name, metav1.GetOptions{})
				if err == nil {
					addFiles(files, cm.Data, v.ConfigMap.Items, mount)
				} else if !apierrors.IsNotFound(err) {
					return err
				}
			}
		}
	}
	file := m.Flags["multus-conf-file"]
	for name, content := range files {
		if path.Base(name) == "daemon-config.json" {
			m.Daemon = &MultusDaemon{}
			if err := json.Unmarshal([]byte(content), m.Daemon); err != nil {
				return fmt.Errorf("%s: %w; correct its ConfigMap", name, err)
			}
			file = m.Daemon.ConfigFile
		}
	}
	if file != "" && file != "auto" {
		m.Config, m.ConfigFile = files[path.Clean(file)], path.Base(file)
	}
	return nil
}

// addFiles adds the files of a mounted ConfigMap under their paths in the container.
func addFiles(files, data map[string]string, items []corev1.KeyToPath, mount corev1.VolumeMount) {
	if len(items) == 0 {
		for key := range data {
			items = append(items, corev1.KeyToPath{Key: key, Path: key})
		}
	}
	for _, item := range items {
		if rest, ok := strings.CutPrefix(item.Path, mount.SubPath); ok {
			files[path.Join(mount.MountPath, rest)] = data[item.Key]
		}
	}
}

// parseFlags also finds the flags within a shell command.
func parseFlags(args []string) map[string]string {
	flags, last := map[string]string{}, ""
	for word := range strings.FieldsSeq(strings.Join(args, " ")) {
		name, value, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		switch isFlag := word[0] == '-'; {
		case isFlag && hasValue:
			flags[name], last = strings.Trim(value, `"'`), ""
		case isFlag:
			flags[name], last = "true", name
		case last != "" && word != `\`:
			flags[last], last = word, ""
		}
	}
	return flags
}
