package convert

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
)

// object decodes the fields of a YAML flow mapping.
func object(t *testing.T, apiVersion, text string) *unstructured.Unstructured {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte("{apiVersion: " + apiVersion + ", " + text + "}"))
	o := &unstructured.Unstructured{}
	if err == nil {
		err = utiljson.Unmarshal(data, &o.Object)
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func stored(t *testing.T, text string) *unstructured.Unstructured {
	return object(t, "crd.projectcalico.org/v1", text)
}

func converted(t *testing.T, text string) *unstructured.Unstructured {
	return object(t, "projectcalico.org/v3", text)
}

func TestToV3(t *testing.T) {
	const derived = "causeway-net.github.io/ip-family: '4', causeway-net.github.io/block-size: '31'"
	for _, c := range []struct {
		name, in, want string
		unknown        []string
	}{{
		name: "the annotation wins",
		in: `kind: NetworkSet, metadata: {name: s, namespace: ns, uid: u, resourceVersion: "7", labels: {a: outer, b: outer},
    annotations: {projectcalico.org/metadata: '{"uid":"x","labels":{"a":"inner"},"annotations":{"k":"v"}}'}}, spec: {nets: [10.0.0.0/8]}`,
		want: `kind: NetworkSet, metadata: {name: s, namespace: ns, labels: {a: inner, b: outer}, annotations: {k: v}}, spec: {nets: [10.0.0.0/8]}`,
	}, {
		name: "single addresses",
		in:   `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: [192.0.2.7, '::ffff:192.0.2.8']}}, {source: {notNets: ['fd00::1']}}]}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: [192.0.2.7/32, 192.0.2.8/32]}}, {source: {notNets: ['fd00::1/128']}}]}`,
	}, {
		name: "both families",
		in: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [
    {action: Deny, source: {nets: ['fd00::/8', 10.0.0.0/8]}, destination: {notNets: [192.0.2.0/24, '2001:db8::/32']}}, {action: Allow}]}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [
    {action: Deny, source: {nets: [10.0.0.0/8]}, destination: {notNets: [192.0.2.0/24]}},
    {action: Deny, source: {nets: ['fd00::/8']}, destination: {notNets: ['2001:db8::/32']}}, {action: Allow}]}`,
	}, {
		name: "Felix skips a family",
		in: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: ['fd00::/8', 10.0.0.0/8], notNets: [10.1.0.0/16]}},
    {ipVersion: 6, source: {nets: ['fd00::/8', 10.0.0.0/8]}}, {protocol: ICMP, source: {nets: ['fd00::/8', 10.0.0.0/8]}}]}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: [10.0.0.0/8], notNets: [10.1.0.0/16]}},
    {ipVersion: 6, source: {nets: ['fd00::/8']}}, {protocol: ICMP, source: {nets: [10.0.0.0/8]}}]}`,
	}, {
		name: "unclear rules stay",
		in: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: [0.0.0.0]}},
    {source: {nets: [10.0.0.0/8]}, destination: {nets: ['fd00::/8']}}, {source: {nets: [typo, 10.0.0.0/8, 'fd00::/8']}}]}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {types: [Egress], egress: [{source: {nets: [0.0.0.0]}},
    {source: {nets: [10.0.0.0/8]}, destination: {nets: ['fd00::/8']}}, {source: {nets: [typo, 10.0.0.0/8, 'fd00::/8']}}]}`,
	}, {
		name: "a staged deletion",
		in:   `kind: StagedGlobalNetworkPolicy, metadata: {name: p}, spec: {stagedAction: Delete, tier: sec, types: [Egress], order: 1, egress: [{action: Deny}]}`,
		want: `kind: StagedGlobalNetworkPolicy, metadata: {name: p}, spec: {stagedAction: Delete, tier: sec, types: [Egress]}`,
	}, {
		name: "recorded name",
		in:   `kind: GlobalNetworkPolicy, metadata: {name: default.web, annotations: {projectcalico.org/metadata: '{"name":"default.web"}'}}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: default.web}, spec: {types: [Ingress, Egress]}`,
	}, {
		name: "no recorded name",
		in:   `kind: GlobalNetworkPolicy, metadata: {name: default.web}, spec: {order: 1.5, selector: null, types: [Egress]}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: web}, spec: {order: 1.5, types: [Egress]}`,
	}, {
		name:    "another tier, and a newer field",
		in:      `kind: NetworkPolicy, metadata: {name: sec.web, namespace: ns}, spec: {tier: sec, types: [Ingress], ingress: [{action: Allow, source: {newMatch: 1, ports: [80]}}]}`,
		want:    `kind: NetworkPolicy, metadata: {name: sec.web, namespace: ns}, spec: {tier: sec, types: [Ingress], ingress: [{action: Allow, source: {ports: [80]}}]}`,
		unknown: []string{".spec.ingress[0].source.newMatch"},
	}, {
		name: "a policy without types also denies egress",
		in:   `kind: NetworkPolicy, metadata: {name: web, namespace: ns}, spec: {types: [], ingress: [{action: Allow}]}`,
		want: `kind: NetworkPolicy, metadata: {name: web, namespace: ns}, spec: {types: [Ingress, Egress], ingress: [{action: Allow}]}`,
	}, {
		name: "preDNAT without types",
		in:   `kind: GlobalNetworkPolicy, metadata: {name: web}, spec: {preDNAT: true, applyOnForward: true}`,
		want: `kind: GlobalNetworkPolicy, metadata: {name: web}, spec: {preDNAT: true, applyOnForward: true, types: [Ingress]}`,
	}, {
		name: "only policies lose the prefix",
		in:   `kind: GlobalNetworkSet, metadata: {name: default.s}`,
		want: `kind: GlobalNetworkSet, metadata: {name: default.s}, spec: {}`,
	}, {
		name: "IPAMConfig",
		in:   `kind: IPAMConfig, metadata: {name: default}, spec: {strictAffinity: true}, status: {}`,
		want: `kind: IPAMConfiguration, metadata: {name: default}, spec: {strictAffinity: true}`,
	}, {
		name: "pool of API v1",
		in:   `kind: IPPool, metadata: {name: p}, spec: {cidr: 10.0.0.0/16, ipip: {enabled: true, mode: cross-subnet}, nat-outgoing: true}`,
		want: `kind: IPPool, metadata: {name: p}, spec: {cidr: 10.0.0.0/16, ipipMode: CrossSubnet, natOutgoing: true}`,
	}, {
		name: "affinity",
		in:   `kind: BlockAffinity, metadata: {name: a}, spec: {deleted: "false", node: n1}`,
		want: `kind: BlockAffinity, metadata: {name: a}, spec: {deleted: false, node: n1}`,
	}, {
		name: "block",
		in: `kind: IPAMBlock, metadata: {name: 10-0-0-0-31, generation: 9}, spec: {cidr: 10.0.0.0/31, affinity: "host:n1", allocations: [null, 0],
    attributes: [{handle_id: h, secondary: {node: n2}}], sequenceNumber: 1798278282407697041}`,
		want: `kind: IPAMBlock, metadata: {name: 10-0-0-0-31, labels: {` + derived + `, ` + blockroutes.BorrowerLabel("n2") + `: n2},
    annotations: {causeway-net.github.io/routes: 1 1 10.0.0.0/31 n1 1=n2}}, spec: {cidr: 10.0.0.0/31, affinity: "host:n1", allocations: [null, 0],
    attributes: [{handle_id: h, secondary: {node: n2}}], sequenceNumber: 1798278282407697041}`,
	}, {
		name: "block that is being deleted",
		in:   `kind: IPAMBlock, metadata: {name: 10-0-0-0-31}, spec: {cidr: 10.0.0.0/31, affinity: "host:n1", deleted: true}`,
		want: `kind: IPAMBlock, metadata: {name: 10-0-0-0-31, labels: {` + derived + `}, annotations: {causeway-net.github.io/routes: "1 1 10.0.0.0/31 -"}},
    spec: {cidr: 10.0.0.0/31}`,
	}} {
		t.Run(c.name, func(t *testing.T) {
			in := stored(t, c.in)
			got, err := ToV3(in)
			if want := converted(t, c.want); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got  %v, %v\nwant %v", got, err, want)
			}
			if got := Unknown(in); !slices.Equal(got, c.unknown) {
				t.Errorf("unknown fields %q, want %q", got, c.unknown)
			}
			if !reflect.DeepEqual(in, stored(t, c.in)) {
				t.Errorf("the input was modified: %v", in)
			}
		})
	}
}

func TestToV3Errors(t *testing.T) {
	for text, want := range map[string]string{
		`kind: NetworkSet, metadata: {name: s, namespace: ns, annotations: {projectcalico.org/metadata: "{"}}`: "NetworkSet ns/s: annotation projectcalico.org/metadata",
		`kind: Widget, metadata: {name: w}`: "Widget w",
	} {
		if _, err := ToV3(stored(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// TestTierOfPolicy checks policies whose name and spec.tier disagree.
func TestTierOfPolicy(t *testing.T) {
	for _, c := range []struct{ version, name, tier, want string }{
		{"v3.28.5", "sec.web", "", ""},
		{"v3.29.0", "sec.web", "", "sec"},
		{"v3.31.7", "web", "sec", "default"},
		{"v3.31.7", "default.web", "sec", "default"},
		{"v3.31.7", "default.web", "", ""},
		{"v3.31.7", "default.allow.dns", "", ""},
		{"v3.31.7", "sec.web", "sec", "sec"},
		{"v3.32.1", "web", "sec", "sec"},
		{"v3.32.1", "sec.web", "", ""},
	} {
		calico := takeover.Calico{Version: c.version}
		inPlace := stored(t, "kind: GlobalNetworkPolicy, metadata: {name: "+c.name+"}, spec: {tier: '"+c.tier+"'}")
		copied, err := ToV3(inPlace)
		if err != nil {
			t.Fatal(err)
		}
		copies, _ := Settings(calico, []*unstructured.Unstructured{copied})
		View(inPlace)
		NewOverrides(calico).Apply(inPlace)
		if a, b := specOf(inPlace)["tier"], specOf(copies[0])["tier"]; a != c.want || b != c.want {
			t.Errorf("%+v: the tier is %q in place and %q in the copy", c, a, b)
		}
	}
}

func TestKindsHaveTypes(t *testing.T) {
	for _, k := range Kinds {
		if typ := types()[k.Kind]; typ == nil || jsonFields(typ)["spec"] == nil {
			t.Errorf("%s has no Go type with a spec", k.Kind)
		}
	}
}

func TestSettings(t *testing.T) {
	const (
		felix = "kind: FelixConfiguration, metadata: {name: default}, spec: "
		node  = "kind: FelixConfiguration, metadata: {name: node.n1}, spec: "
		bgp   = "kind: BGPConfiguration, metadata: {name: default}, spec: "
	)
	for _, c := range []struct {
		name            string
		calico          takeover.Calico
		in, want, notes []string
	}{{
		name: "Felix's default",
		want: []string{felix + "{defaultEndpointToHostAction: Drop}"},
	}, {
		name: "manifest",
		calico: takeover.Calico{Env: map[string]string{
			"FELIX_DEFAULTENDPOINTTOHOSTACTION": "ACCEPT", "FELIX_IPINIPMTU": "1440", "FELIX_VXLANMTU": "0", "FELIX_WIREGUARDMTU": "0",
			"FELIX_HEALTHENABLED": "true", "FELIX_IPV6SUPPORT": "false", "FELIX_VXLANVNI": "", "IP": "autodetect",
		}},
		in:    []string{felix + "{defaultEndpointToHostAction: Drop, vxlanVNI: 7}", node + "{defaultEndpointToHostAction: Return, ipipMTU: 1300, vxlanPort: 8472}"},
		want:  []string{felix + "{defaultEndpointToHostAction: Accept, vxlanVNI: 7, ipipMTU: 1440, vxlanMTU: 0, wireguardMTU: 0}", node + "{vxlanPort: 8472}"},
		notes: []string{"FELIX_IPV6SUPPORT=false"},
	}, {
		name: "syntax",
		calico: takeover.Calico{Env: map[string]string{
			"Felix_IpInIpEnabled": "N", "FELIX_EXTERNALNODESCIDRLIST": "10.0.0.0/8, 192.0.2.1", "FELIX_IPTABLESBACKEND": "nft", "FELIX_ROUTEREFRESHINTERVAL": "90.5",
			"FELIX_FAILSAFEINBOUNDHOSTPORTS": "22,UDP:68,tcp:10.0.0.0/8:179,tcp:[fd00::/8]:6443", "FELIX_FAILSAFEOUTBOUNDHOSTPORTS": "none", "FELIX_NATPORTRANGE": "32768:65535",
		}},
		want: []string{felix + `{defaultEndpointToHostAction: Drop, ipipEnabled: false, externalNodesList: [10.0.0.0/8, 192.0.2.1], iptablesBackend: NFT,
    routeRefreshInterval: 1m30.5s, natPortRange: "32768:65535", failsafeOutboundHostPorts: [], failsafeInboundHostPorts: [{protocol: tcp, port: 22},
    {protocol: udp, port: 68}, {protocol: tcp, net: 10.0.0.0/8, port: 179}, {protocol: tcp, net: "fd00::/8", port: 6443}]}`},
	}, {
		name:   "invalid values select the default",
		calico: takeover.Calico{Env: map[string]string{"FELIX_VXLANPORT": "70000", "FELIX_VXLANVNI": "x", "FELIX_NOSUCH": "1"}},
		in:     []string{felix + "{vxlanPort: 8472, vxlanVNI: 7}"},
		want:   []string{felix + "{defaultEndpointToHostAction: Drop}"},
		notes:  []string{"FELIX_NOSUCH=1", "FELIX_VXLANPORT=70000", "FELIX_VXLANVNI=x"},
	}, {
		name:   "no BGP, and an MTU",
		calico: takeover.Calico{NoBGP: true, CNI: takeover.CNI{MTU: 1400}},
		in:     []string{felix + "{ipipMTU: 1420}", "kind: BGPPeer, metadata: {name: tor}"},
		want: []string{
			felix + "{defaultEndpointToHostAction: Drop, ipipMTU: 1420, vxlanMTU: 1400}", "kind: BGPPeer, metadata: {name: tor}", bgp + "{nodeToNodeMeshEnabled: false}",
		},
		notes: []string{"MTU 1400", "BGPPeer tor"},
	}, {
		name:   "no BGP with mesh settings, and an uplink's MTU",
		calico: takeover.Calico{NoBGP: true, CNI: takeover.CNI{MTU: 1500}},
		in:     []string{bgp + "{asNumber: 65001, nodeMeshMaxRestartTime: 2m}"},
		want:   []string{bgp + "{asNumber: 65001, nodeToNodeMeshEnabled: false}", felix + "{defaultEndpointToHostAction: Drop}"},
		notes:  []string{"MTU 1500"},
	}} {
		t.Run(c.name, func(t *testing.T) {
			objects := func(texts []string) (out []*unstructured.Unstructured) {
				for _, text := range texts {
					out = append(out, converted(t, text))
				}
				return out
			}
			in := objects(c.in)
			got, notes := Settings(c.calico, in)
			if want := objects(c.want); !reflect.DeepEqual(got, want) {
				t.Errorf("got  %v\nwant %v", got, want)
			}
			if !slices.EqualFunc(notes, c.notes, strings.Contains) {
				t.Errorf("notes %q, want %q", notes, c.notes)
			}
			if !reflect.DeepEqual(in, objects(c.in)) {
				t.Errorf("the input was modified: %v", in)
			}
		})
	}
}
