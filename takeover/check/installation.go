package check

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"
	apiversion "k8s.io/apimachinery/pkg/version"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/detect"
)

// The minor versions of Calico 3 whose formats the takeover knows.
const (
	oldestCalico = 26
	newestCalico = 32
)

// checkNetwork reports whether the cluster has a Calico whose objects and allocations can be checked.
func (c *checker) checkNetwork() bool {
	sets := c.cluster.DaemonSets
	for _, other := range []detect.Component{detect.Flannel, detect.KubeRouter, detect.Cilium} {
		if len(sets[other]) > 0 {
			c.block(fmt.Sprintf("The cluster runs %s, whose pods cannot be taken over.", other), migrate, daemonSets(sets[other])...)
		}
	}
	calico := daemonSets(sets[detect.CalicoNode])
	if len(calico) == 0 {
		if !c.Blocked() {
			c.block("Calico does not run in this cluster: no DaemonSet has a container named calico-node.",
				"Check --context. In a cluster without a network, install Causeway as docs/get-started/install.md describes.")
		}
		return false
	}
	if len(calico) > 1 {
		c.block("Several DaemonSets run calico-node.", "Complete the migration to the operator, or merge them into one.", calico...)
	}
	if found := sets[detect.MeshCNI]; len(found) > 0 {
		c.differ("A service mesh adds its plugin to Calico's network configuration. Taken nodes keep that file and the plugin, but nodes that join later have 10-causeway.conflist.",
			"If the mesh's settings name Calico's file, clear that setting. See docs/reference/meshes.md.", daemonSets(found)...)
	}
	ipam := ""
	if c.cluster.CNI != nil {
		ipam = c.cluster.CNI.Calico().IPAM.Type
	}
	env := c.Calico.Env
	switch {
	case c.cluster.Enterprise:
		c.block("This is Calico Enterprise or Calico Cloud. Causeway would not enforce its additional kinds and fields.", migrate, calico...)
	case len(sets[detect.Canal]) > 0:
		c.block("This is Canal: flannel routes the pods, and their addresses are in files on the nodes.", migrate, calico...)
	case c.Datastore == detect.Etcd:
		c.block("Calico uses the etcd datastore, which Causeway cannot read.",
			"Move it to Kubernetes with `calicoctl datastore migrate`, or follow docs/guides/migration.md.", calico...)
	case c.Datastore == detect.NativeCRDs:
		c.block("Calico does not store its objects in crd.projectcalico.org/v1. Native v3 CRDs cannot be taken over.", migrate, calico...)
	case env["CALICO_NETWORKING_BACKEND"] != "none" && (ipam == "host-local" || c.Calico.UsesPodCIDR()):
		return c.checkHostLocalConfig(calico)
	case env["CALICO_NETWORKING_BACKEND"] == "none" || c.cluster.CNI != nil && ipam != "calico-ipam":
		c.block("Calico does not route the pods or assign their addresses: it only enforces policy, or it uses VPP.", migrate, calico...)
	default:
		return true
	}
	return false
}

func daemonSets(names []string) (out []string) {
	for _, name := range names {
		out = append(out, "DaemonSet "+name)
	}
	return out
}

var crds = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

func (c *checker) checkKubernetes(ctx context.Context) error {
	var info apiversion.Info
	if err := c.client.Core.GetInto(ctx, &info, "/version"); err != nil {
		return fmt.Errorf("get the version of Kubernetes: %w", err)
	}
	v, err := version.ParseGeneric(info.GitVersion)
	if err != nil || v.Major() == 0 { // a build without a version has v0.0.0
		v, err = version.ParseGeneric(info.Major + "." + info.Minor)
	}
	if err != nil || !v.AtLeast(version.MajorMinor(1, 31)) {
		c.block(fmt.Sprintf("Kubernetes is %s. Causeway needs 1.31 or newer.", info.GitVersion), "Upgrade Kubernetes first.")
	}
	name := "ippools." + v3.GroupName
	crd, err := c.client.Get(ctx, crds, name)
	if err == nil && crd.GetName() != "" && crd.GetLabels()[takeover.TrialLabel] == "" {
		c.block("CRDs of projectcalico.org exist beside Calico's. They would accept objects that no node reads during the takeover.",
			"If Causeway is installed, uninstall it. Otherwise save the objects of these CRDs, and delete the CRDs.", "CustomResourceDefinition "+name)
	}
	return err
}

// pauseInstaller warns of an early uninstall, which on RKE2 is the setting `cni: none` (rancher/rke2#7393).
const pauseInstaller = "Pause them until `takeover finish` has ended. Do not uninstall Calico earlier: its CRDs hold all addresses and policies."

// checkInstallation checks Calico's version, its DaemonSet, its network configuration and the operator's Installation.
func (c *checker) checkInstallation(context.Context) error {
	switch {
	case c.Calico.Version == "":
		c.block("Calico's version is neither in the ClusterInformation nor in the tag of its image. Routes and policy order depend on it.",
			`Set it: kubectl patch clusterinformations.crd.projectcalico.org default --type merge -p '{"spec":{"calicoVersion":"v3.X.Y"}}'`)
	case !c.Calico.AtLeast(oldestCalico):
		c.block(fmt.Sprintf("Calico is %s. The takeover needs 3.%d or a later 3.x.", c.Calico.Version, oldestCalico), "Upgrade Calico first, or follow docs/guides/migration.md.")
	case c.Calico.AtLeast(newestCalico + 1):
		c.differ(fmt.Sprintf("Calico %s is newer than 3.%d, the last version that this release knows.", c.Calico.Version, newestCalico),
			"Take and revert a node without important pods first.")
	}
	c.checkDaemonSet()
	c.checkCNI()
	if c.Calico.Installer == takeover.KOps && !c.Calico.NoBGP { // it has no such rules for VXLAN
		c.differ("kOps opens the cloud's firewall for IPIP, and in some clouds for BGP, only while the cluster's networking is calico.",
			"Add such rules of your own before you change it after `takeover finish`.")
	}
	if !c.Calico.Installer.HasOperator() {
		c.differ("The takeover edits calico-node's DaemonSet. An installer or GitOps controller that restores it starts Calico on taken nodes.", pauseInstaller)
		return nil
	}
	c.differ("The takeover edits the Installation. A Helm upgrade or GitOps controller that restores it starts Calico on taken nodes.", pauseInstaller)
	if c.cluster.Installation.GetName() == "" {
		c.block("The operator manages calico-node, but the Installation default does not exist.", "Restore the Installation.")
		return nil
	}
	data, err := c.cluster.Installation.MarshalJSON()
	if err != nil {
		return err
	}
	_, problems := installation.Convert(data)
	for _, p := range problems {
		switch {
		case strings.HasPrefix(p.Field, ".spec.calicoNetwork.ipPools"): // the IPPools are checked instead
		case p.Field == ".spec.calicoNetwork.linuxDataplane":
			c.block(bpfProblem, bpfRemedy, p.Object.String()+": "+p.Field)
		case p.Field == ".spec.calicoNetwork.bgp" || p.Field == ".spec.calicoNetwork.clusterRoutingMode": // checkPools decides
		default:
			c.differ("These fields of the Installation do not carry over.", "Configure the equivalent where one is named.", p.Field+" "+p.Message)
		}
	}
	return nil
}

// ignoredEnv has the variables of calico-node, other than Felix's, that change its behaviour and have no equivalent.
var ignoredEnv = map[string]struct {
	blocks bool
	remedy string
}{
	"AS":                           {false, "Existing Nodes keep their annotation. For new nodes, set asNumber in the BGPConfiguration default."},
	"CALICO_ADVERTISE_CLUSTER_IPS": {true, "Move the range to serviceClusterIPs of the BGPConfiguration default, and remove the variable."},
	"CALICO_EARLY_NETWORKING":      {true, migrate},
	"CALICO_ROUTER_ID":             {false, "Causeway derives the router ID from the node's address. Update peers that check it."},
}

func (c *checker) checkDaemonSet() {
	name := "DaemonSet " + c.Calico.Namespace + "/" + c.Calico.DaemonSet
	for _, variable := range slices.Sorted(maps.Keys(ignoredEnv)) {
		if e := ignoredEnv[variable]; c.Calico.Env[variable]+c.cluster.NodeEnv[variable] != "" {
			c.add(e.blocks, "Causeway ignores the variable "+variable+".", e.remedy, name)
		}
	}
	for _, variable := range c.cluster.SecretEnv {
		if strings.HasPrefix(strings.ToUpper(variable), "FELIX_") || strings.HasSuffix(variable, "*") || strings.HasSuffix(variable, "_AUTODETECTION_METHOD") {
			c.block("calico-node may get settings from a Secret, which the takeover does not read.",
				"Move them to a ConfigMap or to the FelixConfiguration.", name+": "+variable)
		}
	}
	for _, container := range c.cluster.DaemonSet.Spec.Template.Spec.Containers {
		for _, mount := range container.VolumeMounts {
			if strings.HasPrefix(mount.MountPath, "/etc/calico/confd") || mount.MountPath == "/etc/calico/felix.cfg" {
				c.block("calico-node has its own BIRD templates or felix.cfg, which Causeway does not read.",
					"Express them as BGPPeers, BGPFilters and FelixConfigurations, and remove the mount.", name+": "+mount.MountPath)
			}
		}
	}
}

func (c *checker) checkCNI() {
	if c.cluster.CNI == nil {
		c.differ("Calico's network configuration is a file on the nodes, which this check cannot read. Nodes that join later do not get its mtu, pools and additional plugins.",
			"Compare "+c.Calico.CNI.ConfDir+"/10-calico.conflist on a node with docs/reference/compatibility.md.")
		return
	}
	for _, p := range c.cluster.CNI.Plugins {
		switch p.Type {
		case "calico":
			if p.DeviceType != "" && p.DeviceType != "veth" {
				c.block("Pods have "+p.DeviceType+" devices. Causeway adopts only veth pairs.", migrate)
			}
		case "portmap", "bandwidth":
		case "tuning":
			c.differ("Nodes that join later do not call the plugin tuning.", "Set its sysctls in the pods' securityContext.sysctls.")
		default:
			c.block("Calico's network configuration has plugins that nodes which join later would not call.", "Remove them from the configuration.", p.Type)
		}
	}
}
