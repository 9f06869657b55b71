package check

import (
	"cmp"
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/takeover/detect"
)

var attachments = schema.GroupVersionResource{Group: "k8s.cni.cncf.io", Version: "v1", Resource: "network-attachment-definitions"}

// The file, the network name and the CNI version of the list on a node that joins after the takeover.
const ownFile, ownNetwork, ownVersion = "10-causeway.conflist", "k8s-pod-network", "1.0.0"

// delegate is a plugin, a list of plugins, or the configuration of Multus.
type delegate struct {
	Type                   string
	IPAM                   struct{ Type string }
	Plugins, Delegates     []delegate
	ReadinessIndicatorFile string
	ClusterNetwork         string
}

func parseDelegate(config string) (d delegate) {
	_ = json.Unmarshal([]byte(config), &d) // an invalid configuration attaches no pod
	return d
}

// all returns d and the plugins within it.
func (d delegate) all() []delegate {
	out := []delegate{d}
	for _, inner := range slices.Concat(d.Plugins, d.Delegates) {
		out = append(out, inner.all()...)
	}
	return out
}

// checkMultus checks the settings of Multus and its networks. It precedes readPods.
func (c *checker) checkMultus(ctx context.Context) error {
	containers, err := c.cluster.Multus(ctx, c.client)
	if err != nil {
		return err
	}
	blockers := len(c.Blockers)
	for _, m := range containers {
		c.checkMultusContainer(m)
	}
	c.calicoNetworks = map[string]bool{}
	err = c.client.Each(ctx, attachments, func(o *unstructured.Unstructured) {
		config := detect.Field(o, "spec", "config") // without one, Multus uses the host's network of that name
		c.calicoNetworks[o.GetNamespace()+"/"+o.GetName()] = c.checkDelegate(keyOf(o).String(), parseDelegate(config)) || config == "" && o.GetName() == c.Calico.CNI.Network
	})
	if len(containers) > 0 && len(c.Blockers) == blockers {
		c.Same = append(c.Same, "Multus and its networks. The names "+c.Calico.CNI.MultusFile+" and calico stay valid.")
		c.differ("The takeover with Multus is untested with a kubelet.", "Rehearse it in a test cluster, or take and revert a node without important pods first.")
	}
	return err
}

func (c *checker) checkMultusContainer(m detect.MultusContainer) {
	name, config := "DaemonSet "+m.Name, parseDelegate(m.Config)
	if detect.IsTrue(m.Flags["rename-conf-file"]) {
		c.block("Multus renames Calico's network configuration, which the takeover must convert.", "Remove --rename-conf-file, then restart calico-node and Multus.", name)
	}
	if v := m.Flags["cni-version"]; v != "" && v != ownVersion && m.ConfigFile == "" && !detect.IsTrue(m.Flags["force-cni-version"]) {
		c.block("Multus requires a CNI version that nodes which join later do not have. It would not start there.", "Remove --cni-version. Multus then uses the version of the default network.", name+": --cni-version="+v)
	}
	if m.ConfigFile > ownFile && m.ConfigFile < c.Calico.CNI.MultusFile {
		c.block("The file of Multus sorts after "+ownFile+", so nodes that join later would bypass Multus.", "Name it 00-multus"+path.Ext(m.ConfigFile)+".", name+": "+m.ConfigFile)
	}
	indicators, networks := []string{m.Flags["readiness-indicator-file"]}, []string{m.Flags["multus-master-cni-file-name"]}
	for _, d := range config.all() {
		indicators, networks = append(indicators, d.ReadinessIndicatorFile), append(networks, d.ClusterNetwork)
	}
	if dir := path.Dir(wire.DefaultSocket); m.Daemon != nil {
		indicators, networks = append(indicators, m.Daemon.ReadinessIndicatorFile), append(networks, m.Daemon.ClusterNetwork)
		mounted := func(dir string) bool { return strings.TrimPrefix(m.HostPaths[dir], "/var") == dir }
		if m.Daemon.ChrootDir == "" && !mounted(dir) && !mounted(path.Dir(dir)) {
			c.block("The daemon of Multus runs plugins in its container, where the agent's socket is missing.", "Set chrootDir in daemon-config.json, or mount the host's "+dir+" there.", name)
		}
	}
	for _, file := range indicators {
		if strings.Contains(file, "calico") && path.Base(file) != c.Calico.CNI.MultusFile {
			c.block("Multus waits for a file that only Calico writes.", "Use "+c.Calico.CNI.MultusFile+" as the readiness indicator file.", name+": "+file)
		}
	}
	c.checkMultusReferences(name, slices.Concat(indicators, networks))
	c.checkDelegate(name, config)
}

// checkMultusReferences finds names of Calico's file or network that nodes which join later do not have.
func (c *checker) checkMultusReferences(name string, references []string) {
	for _, ref := range references {
		switch file, network := c.Calico.CNI.MultusFile, c.Calico.CNI.Network; {
		case path.Base(ref) == file && path.Ext(file) != ".conflist":
			c.block("Multus refers to Calico's file, which nodes that join later have only as a .conflist.",
				"Convert Calico's configuration to a list named "+strings.TrimSuffix(file, path.Ext(file))+".conflist, and refer to that.", name+": "+ref)
		case ref == network && network != ownNetwork:
			c.block("Multus refers to Calico's network by a name that nodes which join later do not have.", "Set clusterNetwork to the path of "+file+".", name+": "+ref)
		}
	}
}

// checkDelegate reports whether a configuration calls Calico's plugin.
func (c *checker) checkDelegate(object string, config delegate) (calico bool) {
	for _, d := range config.all() {
		switch calico = calico || d.Type == "calico"; {
		case d.Type == "calico" && c.Calico.UsesPodCIDR():
			c.block("With host-local IPAM the takeover reads only the addresses of Calico's own network.",
				"Use Calico's file as the default network of Multus instead of these configurations, and recreate their pods.", object)
		case d.Type == "calico" && d.IPAM.Type != "calico-ipam":
			c.block("These networks use Calico's plugin with another IPAM plugin than the default network.", "Use calico-ipam and recreate their pods, or delete the networks.", object)
		case d.Type != "calico" && d.IPAM.Type == "calico-ipam":
			c.block("These networks use calico-ipam for another plugin. Causeway has no separate IPAM plugin.", "Use whereabouts or host-local, and recreate their pods.", object)
		}
	}
	return calico
}

// checkAttachments finds further interfaces of Calico's plugin. Calico names a link after its pod alone, and the takeover
// adopts each link as eth0.
func (c *checker) checkAttachments(p *corev1.Pod) {
	type selection struct{ Namespace, Name string }
	var networks []selection
	text := p.Annotations["k8s.v1.cni.cncf.io/networks"]
	if text == "" {
		return
	}
	if json.Unmarshal([]byte(text), &networks) != nil {
		for item := range strings.SplitSeq(text, ",") { // [NAMESPACE/]NAME[@INTERFACE]
			item, _, _ = strings.Cut(strings.TrimSpace(item), "@")
			namespace, name := path.Split(item)
			networks = append(networks, selection{strings.TrimSuffix(namespace, "/"), name})
		}
	}
	for _, n := range networks {
		if name := cmp.Or(n.Namespace, p.Namespace) + "/" + n.Name; c.calicoNetworks[name] {
			c.block("These pods have a further interface of Calico's plugin. The takeover adopts only eth0.",
				"Remove that network from the pods until the takeover is finished.", "Pod "+p.Namespace+"/"+p.Name+": "+name)
		}
	}
}
