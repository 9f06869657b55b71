package main

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

func metalLB(kind, name, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: metallb.io/v1beta1, kind: %s, metadata: {name: %s, namespace: metallb-system, labels: {name: %[2]s}}, spec: {%s}}\n", kind, name, spec)
}

func existing(kind, name, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: projectcalico.org/v3, kind: %s, metadata: {name: %s}, spec: {%s}}\n", kind, name, spec)
}

// convert runs `check --print`. No form of the output may have the password hunter2.
func convert(t *testing.T, manifest string) (objects, problems string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(path, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, asJSON := range []bool{true, false} {
		var stdout, stderr strings.Builder
		cmd := checkCommand(&asJSON)
		cmd.SilenceUsage = true
		cmd.SetArgs([]string{"--print", path})
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		err = cmd.Execute()
		objects = stdout.String()
		problems = strings.ReplaceAll(stderr.String(), path, "x.yaml") // the path has random digits
		if strings.Contains(objects+problems, "hunter2") {
			t.Fatalf("the password is shown:\n%s%s", objects, problems)
		}
	}
	return objects, problems, err
}

// TestMetalLBSettings checks the equivalent or the report of each setting. A text after "!" must not be in the output.
func TestMetalLBSettings(t *testing.T) {
	const session = "myASN: 64600, peerASN: 65000, peerAddress: 192.0.2.1, "
	pool := func(spec string) string { return metalLB("IPAddressPool", "a", "addresses: [198.51.100.0/24], "+spec) }
	advertised := func(spec string) string { return pool("") + metalLB("BGPAdvertisement", "b", spec) }
	peer := func(spec string) string { return metalLB("BGPPeer", "r", spec) }
	config := func(spec string) string { return existing("BGPConfiguration", "default", spec) }
	type want = []string
	for _, c := range []struct {
		name, manifest    string
		refused           bool
		objects, problems want
	}{
		{"pool", pool("autoAssign: false, avoidBuggyIPs: true"), false,
			want{"name: a\n", "assignmentMode: Manual", "- 198.51.100.255/32", "!serviceLoadBalancerIPs"}, want{"not advertised"}},
		{"range", metalLB("IPAddressPool", "a", "addresses: [10.0.0.7-10.0.0.9, 'fd00::/64']"), false,
			want{"name: a-10-0-0-7-32", "blockSize: 31", "name: a-fd00---64", "blockSize: 122", "address-pool: a"}, nil},
		{"namespaces", pool("serviceAllocation: {priority: 5, namespaces: [x, z], namespaceSelectors: [{matchLabels: {team: a}}], serviceSelectors: [{}]}"), false,
			want{"kubernetes.io/metadata.name in {'x', 'z'} || team == 'a'", "Manual"}, want{".priority", ".serviceSelectors"}},
		{"bad range", metalLB("IPAddressPool", "a", "addresses: [10.0.0.7-9]"), true, want{"!kind: IPPool"}, want{".spec.addresses[0]"}},
		{"link-local", metalLB("IPAddressPool", "a", "addresses: [169.254.0.0/24]"), true, nil, want{"link-local"}},
		{"overlap", pool("") + metalLB("IPAddressPool", "c", "addresses: [198.51.100.0/25]"), true, want{"!name: c"}, want{"IPAddressPool a"}},
		{"twice", pool("") + pool(""), true, nil, want{"is defined in"}},
		{"existing pool", pool("") + existing("IPPool", "a", "cidr: 10.244.0.0/16"), true, want{"!198.51.100.0"}, want{"existing IPPool"}},
		{"layer 2", pool("") + metalLB("L2Advertisement", "l", "interfaces: [eth0]"), false, want{"!kind: IPPool"}, want{"only in layer 2 mode"}},
		{"both modes", advertised("") + metalLB("L2Advertisement", "l", ""), false, want{"kind: IPPool"}, want{"no layer 2 mode"}},

		{"attributes", advertised("localPref: 150, communities: [vpn, 'large:1:2:3'], nodeSelectors: [{matchExpressions: [{key: k, operator: Exists}]}]") +
			metalLB("Community", "c", "communities: [{name: vpn, value: '1234:01'}]"), false,
			want{"communities: 1234:1, 1:2:3", `local-preference: "150"`, "advertise-from: has(k)"}, nil},
		{"unknown alias", advertised("communities: [vpn]"), true, want{"!serviceLoadBalancerIPs"}, want{".spec.communities[0]"}},
		{"misspelt", advertised("nodeSelector: []"), true, want{"!serviceLoadBalancerIPs"}, want{`did you mean "nodeSelectors"`}},
		{"some Services", advertised("serviceSelectors: [{matchLabels: {a: b}}]"), true, want{"!serviceLoadBalancerIPs"}, want{".spec.serviceSelectors"}},
		{"other pool", advertised("ipAddressPoolSelectors: [{matchLabels: {name: z}}], ipAddressPools: [z], peers: [z]"), false,
			want{"!serviceLoadBalancerIPs"}, want{".spec.ipAddressPools[0]", ".spec.peers[0]"}},
		{"different nodes", advertised("") + metalLB("BGPAdvertisement", "c", "nodeSelectors: [{matchLabels: {a: b}}]"), false, nil, want{"c: .spec.nodeSelectors: is widened"}},
		{"other family", advertised("") + peer("myASN: 1, peerASN: 2, peerAddress: 'fd00::1'"), false, nil, want{"no BGPPeer with an IPv4 address"}},
		{"aggregate", advertised("aggregationLength: 24") + config(""), false, want{"Aggregation: Enabled"}, want{"while no Service uses it"}},
		{"partial aggregate", advertised("aggregationLength: 26") + config(""), false, want{"Aggregation: Disabled"}, want{".spec.aggregationLength: is 26"}},

		{"no configuration", advertised(""), false, want{"!kind: BGPConfiguration", "kubectl patch", `"Disabled"`}, want{"needs a change of the BGPConfiguration"}},
		{"configuration", advertised("") + config("asNumber: 64999, nodeToNodeMeshEnabled: false"), false,
			want{"asNumber: 64999", "nodeToNodeMeshEnabled: false", "Aggregation: Disabled", "!kubectl patch"}, nil},
		{"existing ranges", advertised("") + config("serviceLoadBalancerIPs: [{cidr: 203.0.113.0/24}]"), false,
			want{"- cidr: 203.0.113.0/24\n  - cidr: 198.51.100.0/24", "!Disabled"}, want{"whole CIDRs"}},
		{"existing router", advertised("") + peer(session) + existing("BGPPeer", "tor", "peerIP: '192.0.2.1:179', asNumber: 65000"), true,
			want{"!metallb-r"}, want{"router of the existing BGPPeer tor", "does not limit the existing BGPPeer tor"}},
		{"existing gateways", peer(session) + existing("BGPPeer", "tor", "peerDefaultGateway: IPv4"), true, want{"!metallb-r"}, want{"default gateway"}},

		{"peer", peer(session + "peerPort: 1790, holdTime: 3m, nodeSelectors: [{matchLabels: {a: b}}, {matchExpressions: [{key: k, operator: NotIn, values: [v]}]}]"), false,
			want{"peerIP: 192.0.2.1:1790", "localASNumber: 64600", "keepaliveTime: 1m0s", "has(metallb-speaker) && (a == ''b'' || k not in {''v''})"}, want{"!holdTime"}},
		{"stored defaults", peer(session + "peerPort: 179, holdTime: 0s, keepaliveTime: 0s, passwordSecret: {}, disableMP: false"), false, want{"!password", "!keepalive"}, want{"!Ignored"}},
		{"no equivalents", peer(session + "holdTime: 9s, connectTime: 5s, routerID: 1.1.1.1, sourceAddress: 10.0.0.1, dualStackAddressFamily: true"), false,
			nil, want{".holdTime", ".connectTime", ".routerID", ".sourceAddress", ".dualStackAddressFamily"}},
		{"password", peer(session + "password: hunter2"), false, want{"key: metallb-r", "name: bgp-secrets"}, want{".spec.password: is not copied"}},
		{"password in a list", peer(session + "password: [hunter2], pasword: hunter2"), true, nil, want{".spec.password"}},
		{"numeric password", peer(session + "password: 0777"), true, nil, want{"!777", "!511"}},
		{"unnumbered", peer("myASN: 1, dynamicASN: external, interface: eth1"), false, want{"peerInterface: eth1", "! asNumber"}, nil},
		{"any AS", peer("myASN: 1, dynamicASN: external, peerAddress: 192.0.2.1"), true, nil, want{".spec.peerASN"}},
		{"iBGP", peer("myASN: 64512, dynamicASN: internal, peerAddress: 192.0.2.1") + config(""), false, want{"asNumber: 64512", "!localASNumber"}, nil},
		{"iBGP in another AS", peer("myASN: 1, peerASN: 1, peerAddress: 192.0.2.1") + config(""), true, want{"!kind: BGPPeer"}, want{".spec.myASN"}},
		{"router in the nodes' AS", peer(session) + config("asNumber: 65000"), true, want{"!kind: BGPPeer"}, want{".spec.peerASN"}},
		{"VRF", peer(session + "vrf: red"), true, want{"!kind: BGPPeer"}, want{".spec.vrf"}},
		{"BFD", peer(session+"bfdProfile: f") + metalLB("BFDProfile", "f", "receiveInterval: 50, detectMultiplier: 5, echoMode: true, echoInterval: 20, passiveMode: true, minimumTtl: 9"), false,
			want{"failure-detection: BFD", "minimumRecvInterval: 50ms", "minimumSendInterval: 300ms", "multiplier: 5"}, want{".echoMode", ".echoInterval", ".passiveMode", ".minimumTtl"}},
		{"missing profile", peer(session + "bfdProfile: f"), true, nil, want{".spec.bfdProfile"}},

		{"list", `{apiVersion: v1, kind: List, items: [{apiVersion: metallb.io/v1beta2, kind: BGPPeer, status: {x: 1}, spec: {` + session + `password: hunter2},
		   metadata: {name: r, annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2}}}]}`, false, want{"name: metallb-r"}, nil},
		{"ConfigMap", `{apiVersion: v1, kind: ConfigMap, metadata: {name: config}, data: {config: "{peers: [{password: hunter2}], address-pools: []}"}}`, true, nil, want{"configmaptocrs"}},
		{"AddressPool", metalLB("AddressPool", "a", ""), true, nil, want{"IPAddressPool"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			objects, problems, err := convert(t, c.manifest)
			if (err != nil) != c.refused {
				t.Errorf("error %v\n%s", err, problems)
			}
			for output, texts := range map[*string]want{&objects: c.objects, &problems: c.problems} {
				for _, text := range texts {
					plain, absent := strings.CutPrefix(text, "!")
					if strings.Contains(*output, plain) == absent {
						t.Errorf("want %q in\n%s", text, *output)
					}
				}
			}
			if c.refused {
				return
			}
			const secret = "---\n{apiVersion: v1, kind: Secret, metadata: {name: bgp-secrets}, stringData: {metallb-r: hunter2}}"
			if _, problems, err := convert(t, objects+secret); err != nil {
				t.Errorf("the output is invalid: %s", problems)
			}
		})
	}
}

// TestMetalLBFilters evaluates the converted filters for pools with several advertisements.
func TestMetalLBFilters(t *testing.T) {
	objects, problems, err := convert(t, metalLB("IPAddressPool", "a", "addresses: [198.51.100.0/24]")+
		metalLB("BGPAdvertisement", "hosts", "peers: [in], localPref: 150, communities: ['1:1']")+
		metalLB("BGPAdvertisement", "range", "peers: [in, out], aggregationLength: 24, communities: ['2:2']")+
		metalLB("BGPPeer", "in", "myASN: 64512, peerASN: 64512, peerAddress: 192.0.2.1")+
		metalLB("BGPPeer", "out", "myASN: 64512, peerASN: 65000, peerAddress: 192.0.2.2")+
		metalLB("BGPPeer", "none", "myASN: 64512, peerASN: 65000, peerAddress: 192.0.2.3"))
	if err != nil {
		t.Fatal(problems)
	}
	manifests, err := file.ParseManifests("x", []byte(objects), "", watch.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var in watch.Input
	for _, m := range manifests {
		o, err := m.Convert(watch.Options{})
		if err != nil {
			t.Fatal(err)
		}
		in.Objects = append(in.Objects, watch.Sourced{Object: o})
	}
	speaker := bgp.Speaker{Filters: watch.Build(in, watch.Options{}).Filters}
	for _, c := range []struct {
		peer, prefix string
		origin       bgp.Origin
		accept       bool
		communities  []string
		priority     int
	}{
		{"in", "198.51.100.7/32", bgp.Own, true, []string{"1:1"}, model.FilterPriority - 150},
		{"in", "198.51.100.0/24", bgp.Own, true, []string{"2:2"}, 0},
		{"out", "198.51.100.0/24", bgp.Own, true, []string{"2:2"}, 0},
		{"out", "198.51.100.7/32", bgp.Internal, false, nil, 0},
		{"out", "10.244.0.0/26", bgp.Own, false, nil, 0},
		{"out", "fd00:244::/122", bgp.Own, false, nil, 0},
		{"none", "198.51.100.0/24", bgp.Own, false, nil, 0},
	} {
		peer := &bgp.Peer{Filters: "metallb-" + c.peer}
		route := bgp.Route{Prefix: netip.MustParsePrefix(c.prefix), Origin: c.origin}
		got := speaker.Decide(peer, true, route)
		if got.Rule < 0 || got.Accept != c.accept || !slices.Equal(got.Route.Communities, c.communities) || got.Route.Priority != c.priority {
			t.Errorf("%+v: got %+v", c, got)
		}
		if speaker.Decide(peer, false, route).Accept {
			t.Errorf("%+v: the route is imported", c)
		}
	}
}

// TestMetalLBAgain checks that a conversion accepts the objects of an earlier one, and replaces them.
func TestMetalLBAgain(t *testing.T) {
	source, err := os.ReadFile("../../deploy/examples/metallb/metallb.yaml")
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := convert(t, string(source)+existing("BGPConfiguration", "default", "asNumber: 64999"))
	edit := strings.NewReplacer("65000:100", "65000:200")
	second, problems, err := convert(t, edit.Replace(string(source))+first)
	if err != nil || edit.Replace(first) != second {
		t.Errorf("%s\nfirst:\n%s\nsecond:\n%s", problems, first, second)
	}
}
