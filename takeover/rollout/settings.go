package rollout

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/takeover/export"
)

const (
	announceSecret = "causeway-announce"
	// installedBy on the agents' DaemonSet shows that Install applied it.
	installedBy = "causeway-net.github.io/installed-by"

	hostVariable, portVariable = "KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"
	methodFlag, method6Flag    = "--ip-autodetection-method=", "--ip6-autodetection-method="
	forwardingFlag             = "--allow-ip-forwarding"
	aliasFlag                  = "--cni-conf-alias="
	annotationsFlag            = "--pod-annotations"
)

// InstallConfig has the settings in which an installation differs from the manifests. Empty fields keep their defaults.
type InstallConfig struct {
	Namespace string
	// Takeover selects deploy/takeover.yaml instead of deploy/causeway.yaml.
	Takeover    bool
	Image       string
	PullSecrets []string

	CNIBinDir, CNIConfDir             string // on the host
	IPAutodetection, IP6Autodetection string
	IPForwarding                      bool
	APIHost, APIPort                  string
	BGPSecrets                        []string

	// CalicoCNIFile gives new nodes the names of Calico's file and plugin, which the settings of Multus may contain.
	CalicoCNIFile string

	// PodAnnotations keeps Calico's pod annotations after the takeover. Installed sets it during one.
	PodAnnotations bool

	// External is set by Installed if another tool, such as Helm, has installed Causeway. Install refuses then.
	External bool
}

// Installed returns the settings of the installation in a namespace. The error is a NotFound if there is none.
func Installed(ctx context.Context, api *rest.Config, namespace string) (InstallConfig, error) {
	r, err := New(api, Config{Namespace: namespace})
	if err != nil {
		return InstallConfig{}, err
	}
	return r.installed(ctx)
}

func (r *Rollout) installed(ctx context.Context) (InstallConfig, error) {
	c := InstallConfig{Namespace: r.cfg.Namespace}
	ds, err := r.core.AppsV1().DaemonSets(c.Namespace).Get(ctx, agentName, metav1.GetOptions{})
	if err != nil {
		return c, err
	}
	c.External = ds.Annotations[installedBy] == ""
	pod := ds.Spec.Template.Spec
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "agent" })
	if i < 0 {
		return c, fmt.Errorf("DaemonSet %s/%s has no container named agent; delete it, or apply Causeway's manifest again", ds.Namespace, ds.Name)
	}
	agent := pod.Containers[i]
	c.Image, c.Takeover, c.IPForwarding = agent.Image, slices.Contains(agent.Args, "--takeover"), slices.Contains(agent.Args, forwardingFlag)
	c.PodAnnotations = c.Takeover || slices.Contains(agent.Args, annotationsFlag)
	for _, arg := range agent.Args {
		if method, ok := strings.CutPrefix(arg, methodFlag); ok {
			c.IPAutodetection = method
		} else if method, ok := strings.CutPrefix(arg, method6Flag); ok {
			c.IP6Autodetection = method
		} else if file, ok := strings.CutPrefix(arg, aliasFlag); ok {
			c.CalicoCNIFile = file
		}
	}
	env, dirs := map[string]string{}, map[string]string{}
	for _, e := range agent.Env {
		env[e.Name] = e.Value
	}
	for _, v := range pod.Volumes {
		if v.HostPath != nil {
			dirs[v.Name] = v.HostPath.Path
		}
	}
	c.APIHost, c.APIPort, c.CNIBinDir, c.CNIConfDir = env[hostVariable], env[portVariable], dirs["cni-bin"], dirs["cni-conf"]
	for _, s := range pod.ImagePullSecrets {
		c.PullSecrets = append(c.PullSecrets, s.Name)
	}
	c.BGPSecrets, err = r.readableSecrets(ctx)
	return c, err
}

// calicoSettings returns the settings that make the agents behave like calico-node.
func (r *Rollout) calicoSettings(ctx context.Context) (c InstallConfig, err error) {
	env, cni := r.calico.Env, r.calico.CNI
	c = InstallConfig{Namespace: r.cfg.Namespace, Takeover: true, CNIBinDir: cni.BinDir, CNIConfDir: cni.ConfDir, IPForwarding: cni.IPForwarding}
	c.PodAnnotations = true
	if cni.MultusFile != "" { // Causeway's configuration is a list, also if Calico's was not
		c.CalicoCNIFile = strings.TrimSuffix(cni.MultusFile, path.Ext(cni.MultusFile)) + ".conflist"
	}
	if c.IPAutodetection, err = export.Autodetection(env, "IP"); err != nil {
		return c, err
	}
	if c.IP6Autodetection, err = export.Autodetection(env, "IP6"); err != nil {
		return c, err
	}
	if c.BGPSecrets, err = r.passwordSecrets(ctx); err != nil {
		return c, err
	}
	c.APIHost, c.APIPort = env[hostVariable], env[portVariable]
	for _, namespace := range []string{r.calico.Namespace, "tigera-operator"} {
		if c.APIHost != "" {
			break
		}
		cm, err := r.core.CoreV1().ConfigMaps(namespace).Get(ctx, "kubernetes-services-endpoint", metav1.GetOptions{})
		if err == nil {
			c.APIHost, c.APIPort = cm.Data[hostVariable], cm.Data[portVariable]
		} else if admin.IgnoreNotFound(err) != nil {
			return c, err
		}
	}
	return c, nil
}

// HelmValues returns the settings, except the image and its pull secrets, as values of the chart.
func (c InstallConfig) HelmValues() string {
	agent := map[string]any{}
	values := map[string]any{"takeover": map[string]bool{"enabled": c.Takeover}, "agent": agent}
	for key, value := range map[string]string{
		"cniBinDir": c.CNIBinDir, "cniConfDir": c.CNIConfDir, "ipAutodetectionMethod": c.IPAutodetection, "ip6AutodetectionMethod": c.IP6Autodetection,
		"calicoCNIFile": c.CalicoCNIFile,
	} {
		if value != "" {
			agent[key] = value
		}
	}
	agent["allowIPForwarding"], agent["podAnnotations"] = c.IPForwarding, c.PodAnnotations
	if len(c.BGPSecrets) > 0 {
		agent["bgpSecrets"] = c.BGPSecrets
	}
	if c.APIHost != "" {
		values["kubernetesService"] = map[string]string{"host": c.APIHost, "port": c.APIPort}
	}
	text, _ := yaml.Marshal(values) // cannot fail: all values are strings or booleans
	return string(text)
}
