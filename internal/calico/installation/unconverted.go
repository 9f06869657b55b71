package installation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	noImages   = "has no equivalent: Causeway has its own image; the Helm values image.repository, image.pullPolicy and imagePullSecrets control how it is pulled"
	noTypha    = "is not needed: Causeway has no Typha"
	noCSI      = "is not needed: Causeway has no CSI or FlexVolume driver"
	noWindows  = "has no equivalent: Causeway runs on Linux nodes only"
	noOverride = "is not converted: set resources and node selectors in the Helm values, and patch other fields of the pods with Kustomize"
	noBPF      = "has no equivalent: Causeway has no eBPF dataplane and needs kube-proxy or a replacement"
	noHostPath = "has no equivalent: the agent uses /run/causeway and /var/lib/causeway"
	noTLS      = "is not needed: Causeway has no TLS listener"
)

// defaultLogging is the operator's default for .spec.logging, as fmt.Sprint prints it.
const defaultLogging = "map[cni:map[logFileMaxAgeDays:30 logFileMaxCount:10 logFileMaxSize:100Mi logSeverity:Info]]"

// rke2Tolerations are the defaults of RKE2's chart, as fmt.Sprint prints them. Causeway's controller tolerates these taints.
const rke2Tolerations = "[map[effect:NoSchedule key:node-role.kubernetes.io/control-plane operator:Exists] " +
	"map[effect:NoExecute key:node-role.kubernetes.io/etcd operator:Exists] " +
	"map[effect:NoSchedule key:node.kubernetes.io/network-unavailable operator:Exists]]"

// unconverted are the fields that Convert only reports. A field is not reported if it is empty or has one of
// the harmless values, which are defaults of the operator or of RKE2, or which match Causeway's behaviour.
var unconverted = map[string]struct {
	message  string
	harmless []string
}{
	".spec.registry":                        {noImages, []string{"UseDefault", "docker.io", "docker.io/"}},
	".spec.imagePath":                       {noImages, []string{"UseDefault", "rancher"}},
	".spec.imagePrefix":                     {noImages, []string{"UseDefault", "mirrored-calico-"}},
	".spec.imagePullSecrets":                {noImages, nil},
	".spec.imagePullPolicy":                 {noImages, []string{"IfNotPresent"}},
	".spec.typhaAffinity":                   {noTypha, nil},
	".spec.typhaMetricsPort":                {noTypha, nil},
	".spec.typhaDeployment":                 {noTypha, nil},
	".spec.typhaPodDisruptionBudget":        {noTypha, nil},
	".spec.flexVolumePath":                  {noCSI, []string{"None", "/usr/libexec/kubernetes/kubelet-plugins/volume/exec/", "/var/lib/kubelet/volumeplugins/"}},
	".spec.kubeletVolumePluginPath":         {noCSI, []string{"None", "/var/lib/kubelet"}},
	".spec.csiNodeDriverDaemonSet":          {noCSI, nil},
	".spec.windowsNodes":                    {noWindows, nil},
	".spec.serviceCIDRs":                    {"is not needed: the operator uses it for Windows nodes only", nil},
	".spec.calicoNodeWindowsDaemonSet":      {noWindows, nil},
	".spec.calicoWindowsUpgradeDaemonSet":   {noWindows, nil},
	".spec.componentResources":              {noOverride, nil},
	".spec.controlPlaneTolerations":         {noOverride, []string{rke2Tolerations}},
	".spec.calicoNodeDaemonSet":             {noOverride, nil},
	".spec.calicoKubeControllersDeployment": {noOverride, nil},
	".spec.calicoRunHostPath":               {noHostPath, nil},
	".spec.calicoLibHostPath":               {noHostPath, nil},
	".spec.certificateManagement":           {noTLS, nil},
	".spec.tlsCipherSuites":                 {noTLS, nil},
	".spec.nonPrivileged":                   {"is not needed: no container of Causeway is privileged", []string{"Disabled", "Enabled"}},
	".spec.fipsMode":                        {"has no equivalent: Causeway has no FIPS build", []string{"Disabled"}},
	".spec.logging":                         {"is not needed: CNI requests are logged by the agent; see the Helm value agent.logLevel", []string{defaultLogging}},
	".spec.azure":                           {"has no equivalent", nil},
	".spec.proxy":                           {"is not needed: Causeway connects only to BGP peers outside the cluster", nil},
	".spec.networkPolicy":                   {"is not needed: Causeway's pods use the host's network and need no policies", nil},
	".spec.cni.specVersion":                 {"has no equivalent: the network configuration offers CNI 1.0.0 and 1.1.0", []string{"Auto", "1.0.0"}},
	".spec.cni.installMode":                 {"has no equivalent: Causeway installs its plugin, portmap and bandwidth", []string{"All"}},

	".spec.calicoNetwork.windowsDataplane":               {noWindows, []string{"Disabled"}},
	".spec.calicoNetwork.bpfNetworkBootstrap":            {noBPF, []string{"Disabled"}},
	".spec.calicoNetwork.kubeProxyManagement":            {noBPF, []string{"Disabled"}},
	".spec.calicoNetwork.hostPorts":                      {"has no equivalent: host ports always work", []string{"Enabled"}},
	".spec.calicoNetwork.multiInterfaceMode":             {"has no equivalent: Causeway does not label endpoints by their Multus network", []string{"None"}},
	".spec.calicoNetwork.linuxPodInterfaceType":          {"has no equivalent: pods get a veth pair", []string{"Veth"}},
	".spec.calicoNetwork.sysctl":                         {"has no equivalent: set these in the pods' securityContext.sysctls", nil},
	".spec.calicoNetwork.linuxPolicySetupTimeoutSeconds": {"is not needed: a pod always waits for its policy", nil},
}

// KnownField reports whether a path such as ".spec.registry" is a field of the operator's API that the type
// Installation does not have.
func KnownField(path string) bool {
	_, ok := unconverted[path]
	return ok || path == ".status"
}

// reportUnconverted reports the unconverted fields that are set in object.
func (c *converter) reportUnconverted(object map[string]any) {
	for _, path := range slices.Sorted(maps.Keys(unconverted)) {
		var value any = object
		for name := range strings.SplitSeq(path[1:], ".") {
			parent, _ := value.(map[string]any)
			value = parent[name]
		}
		if field := unconverted[path]; !isEmpty(value) && !slices.Contains(field.harmless, fmt.Sprint(value)) {
			c.report(path, "%s", field.message)
		}
	}
}

func isEmpty(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return value == nil || value == "" || value == 0.0
}
