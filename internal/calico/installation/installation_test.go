package installation

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// convert returns one line for each object, setting and problem.
func convert(t *testing.T, spec string) string {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte("{metadata: {name: default}, spec: {" + spec + "}}"))
	if err != nil {
		t.Fatal(err)
	}
	e, problems := Convert(data)
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&b, "%s %s: %s\n", map[bool]string{true: "note", false: "invalid"}[p.Ignored], p.Field, p.Message)
	}
	if e == nil {
		return b.String()
	}
	for _, o := range e.Objects {
		var fields struct {
			Kind string
			Spec map[string]any
		}
		data, err := json.Marshal(o)
		if err != nil || json.Unmarshal(data, &fields) != nil {
			t.Fatalf("%+v: %v", o, err)
		}
		fmt.Fprintln(&b, fields.Kind, o.GetName(), fields.Spec)
	}
	for _, s := range e.Settings {
		fmt.Fprintln(&b, s.Command, s.Flag)
	}
	fmt.Fprintln(&b, e.HelmValues())
	return b.String()
}

func TestConvert(t *testing.T) {
	for _, tc := range []struct {
		name, spec   string
		want, absent []string
	}{
		{"pool, MTU and detection", `calicoNetwork: {mtu: 1400, containerIPForwarding: Enabled, nodeAddressAutodetectionV4: {cidrs: [192.0.2.0/24, 10.0.0.0/8]},
			ipPools: [{cidr: 10.82.0.0/16, blockSize: 25, encapsulation: VXLANCrossSubnet, natOutgoing: Disabled}]}`, []string{
			"IPPool default-ipv4-ippool map[blockSize:25 cidr:10.82.0.0/16 ipipMode:Never nodeSelector:all() vxlanMode:CrossSubnet]",
			"FelixConfiguration default map[ipipMTU:1400 vxlanMTU:1400]",
			"agent --ip-autodetection-method=cidr=192.0.2.0/24,10.0.0.0/8", "agent --allow-ip-forwarding=true", "controller --ipv4-pool=none",
			"map[agent:map[allowIPForwarding:true ipAutodetectionMethod:cidr=192.0.2.0/24,10.0.0.0/8] controller:map[defaultPools:map[ipv4:map[cidr:none] ipv6:map[cidr:none]]]]",
		}, []string{"note", "BGPConfiguration", "ip6-"}},
		{"defaults of both families", `calicoNetwork: {ipPools: [{cidr: 10.1.0.1/16}, {cidr: "fd00:0::/48"}]}`, []string{
			"IPPool default-ipv4-ippool map[blockSize:26 cidr:10.1.0.0/16 ipipMode:Always natOutgoing:true nodeSelector:all() vxlanMode:Never]",
			"IPPool default-ipv6-ippool map[blockSize:122 cidr:fd00::/48 ipipMode:Never nodeSelector:all() vxlanMode:Never]",
			"--ip-autodetection-method=first-found", "--ip6-autodetection-method=first-found",
		}, []string{"note", "FelixConfiguration"}},
		{"names from CIDRs", `calicoNetwork: {ipPools: [{cidr: 10.1.0.0/16}, {cidr: 10.2.0.0/16, name: b, disableNewAllocations: true}, {cidr: "fd00::/48"}]}`,
			[]string{"IPPool 10.1.0.0-16 ", "IPPool b ", "disabled:true", "IPPool fd00.0000.0000.0000.0000.0000.0000.0000-48 "}, nil},
		{"IPv6 only", `calicoNetwork: {ipPools: [{cidr: "fd00::/48"}]}`, []string{"--ip6-auto"}, []string{"--ip-auto"}},
		{"empty", ``, []string{"--ipv4-pool-ipip=Always", "note .spec.calicoNetwork.ipPools: is not set"}, []string{"--ipv4-pool=none"}},
		{"pools managed elsewhere", `calicoNetwork: {ipPools: [], nodeAddressAutodetectionV4: {}}`, []string{"--ipv4-pool=none", "--ip-autodetection-method=none"}, []string{"IPPool"}},
		{"VXLAN without BGP", `calicoNetwork: {bgp: Disabled, linuxDataplane: Nftables, ipPools: [{cidr: 10.1.0.0/16, encapsulation: VXLAN}]}`,
			[]string{"BGPConfiguration default map[nodeToNodeMeshEnabled:false]", "nftablesMode:Enabled"}, []string{"note"}},
		{"IPIP without BGP", `calicoNetwork: {bgp: Disabled, clusterRoutingMode: Felix, ipPools: [{cidr: 10.1.0.0/16}]}`,
			[]string{"note .spec.calicoNetwork.bgp: "}, []string{"BGPConfiguration"}},
		{"MTU without a tunnel", `calicoNetwork: {mtu: 1400, ipPools: [{cidr: 10.1.0.0/16, encapsulation: None}]}`, []string{"note .spec.calicoNetwork.mtu: "}, nil},
		{"EKS with Calico's plugin", `kubernetesProvider: EKS, cni: {type: Calico}`,
			[]string{"--ipv4-pool=172.16.0.0/16", "--ipv4-pool-vxlan=Always", "can-reach=8.8.8.8", "nodeToNodeMeshEnabled:false"}, []string{"note"}},
		{"EKS with Amazon's plugin", `kubernetesProvider: EKS`, []string{"note .spec.cni.type: is AmazonVPC, which has no equivalent"}, []string{"BGPConfiguration"}},
		{"no equivalent", `typhaMetricsPort: 9093, flexVolumePath: None, imagePullSecrets: [], calicoNetwork: {linuxDataplane: BPF, hostPorts: Disabled}`,
			[]string{"note .spec.typhaMetricsPort: is not needed", "note .spec.calicoNetwork.linuxDataplane: is BPF", "note .spec.calicoNetwork.hostPorts: "}, []string{"flexVolumePath", "imagePullSecrets"}},
		{"pods", `cni: {binDir: /bin/cni}, nodeMetricsPort: 9091, controlPlaneReplicas: 1, nodeUpdateStrategy: {rollingUpdate: {maxUnavailable: 10%}}`,
			[]string{"cniBinDir:/bin/cni", "--metrics-address=:9091", "replicas:1", "maxUnavailable:10%"}, nil},
		{"invalid", `calicoNetwork: {mtu: -1, bgp: "On", nodeAddressAutodetectionV4: {firstFound: true, interface: eth0}, nodeAddressAutodetectionV6: {cidrs: [x]},
			ipPools: [{cidr: ten}, {cidr: 10.1.0.0/16, blockSize: 8}, {cidr: 10.1.2.0/24}, {cidr: "fd00::/48", encapsulation: IPIP}]}`, []string{
			"invalid .spec.calicoNetwork.mtu: ", "invalid .spec.calicoNetwork.bgp: ", "V4: has 2 methods", "invalid .spec.calicoNetwork.nodeAddressAutodetectionV6: ",
			"ipPools[0].cidr: ", "ipPools[1].blockSize: ", "ipPools[2].cidr: is 10.1.2.0/24, which overlaps ipPools[1]", "ipPools[3].encapsulation: ",
		}, []string{"IPPool 10"}},
	} {
		got := convert(t, strings.ReplaceAll(tc.spec, "\t", " "))
		for _, want := range tc.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing in\n%s", tc.name, want, got)
			}
		}
		for _, absent := range tc.absent {
			if strings.Contains(got, absent) {
				t.Errorf("%s: %q must not be in\n%s", tc.name, absent, got)
			}
		}
	}
}
