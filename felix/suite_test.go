package felix

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

// featureCase is the part of the suite that is specific to one feature.
type featureCase struct {
	// enable changes an input so that it uses the feature.
	enable func(*suiteInput)
	// objects are texts in the dump of the kernel, once the feature is programmed.
	objects []string
	// damage has scripts beside those of commonDamage.
	damage []string
	// provedBy names the test that replaces the suite, for a feature that it cannot check.
	provedBy string
}

// featureCases has a case for each feature, by its name.
var featureCases = map[string]featureCase{
	"migration": {provedBy: "felix/features/migration.TestScripts; the feature has no objects of its own in the kernel"},
	"flowtable": {provedBy: "felix/kernel/owned.TestRepair and the tests of felix/features/offload; a stopping agent removes the table or the programs on purpose"},
	"wireguard": {
		enable: func(in *suiteInput) {
			in.snap.Felix.WireGuard = model.WireGuard{Required: true, Devices: [2]model.WireGuardDevice{{Enabled: true, Name: suiteTunnel}}}
			in.snap.Nodes[0].WireGuard[0].Addr = addr("10.0.0.63")
			in.snap.Nodes[1].WireGuard[0] = model.WireGuardEnd{Key: "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=", Addr: addr("10.0.1.63")}
		},
		objects: []string{"causeway-wireguard", "10.0.1.0/26 dev " + suiteTunnel, "address " + suiteTunnel},
	},
	"egress": {
		enable: func(in *suiteInput) {
			in.snap.Felix.Egress.Support = model.EgressPerNamespace
			in.snap.Egress = []model.EgressAddress{{Addr: addr("198.51.100.1"), Holders: []string{"a"}}, {Addr: addr("fd02::1"), Holders: []string{"a"}}}
			in.egress = []model.EgressRule{{To: prefix("0.0.0.0/0"), Via: addr("198.51.100.1")}, {To: prefix("::/0"), Via: addr("fd02::1")}}
		},
		objects: []string{"table ip6 causeway-egress", "table 7201", "iif cali1"},
		damage:  []string{"ip route replace default via 192.0.2.2 table 7201 proto 82", "echo 0 >/proc/sys/net/ipv4/conf/egress.cali-rx/forwarding"},
	},
	"balancer": {
		enable: func(in *suiteInput) {
			in.snap.BGP.Balancer = model.Balancer{Ranges: []netip.Prefix{prefix("203.0.113.0/24"), prefix("fd03::/64")}, Port: numbers.BalancerPort}
		},
		objects: []string{"table ip6 causeway-balancer:", "causeway-balancer-guard", "table 7180"},
	},
	"felix/workload/limits": {
		enable: func(in *suiteInput) {
			for name, value := range map[string]string{"ingressBandwidth": "1M", "egressBandwidth": "1M", "ingressPacketRate": "77"} {
				in.annotations["qos.projectcalico.org/"+name] = value
			}
		},
		objects: []string{"causeway-limits", "tbf ca11: dev cali1", "Redirect to device bwcali1"},
		damage:  []string{"tc qdisc delete dev cali1 root", "tc filter delete dev cali1 ingress", "tc qdisc delete dev bwcali1 root"},
	},
	"dscp": {
		enable:  func(in *suiteInput) { in.annotations["qos.projectcalico.org/dscp"] = "46" },
		objects: []string{"causeway-dscp"},
	},
	"DNS policy": {
		enable: func(in *suiteInput) {
			p := &v3.GlobalNetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "names"}}
			if err := yaml.Unmarshal([]byte(`{types: [Egress], egress: [{action: Allow, destination: {domains: [example.org]}}]}`), &p.Spec); err != nil {
				panic(err)
			}
			in.policies = append(in.policies, watch.Check(p, suiteOptions))
			in.snap.DNSServers.Trusted = []netip.AddrPort{netip.MustParseAddrPort("192.0.2.53:53")}
		},
		objects: []string{"causeway-dns", "192.0.2.53"},
	},
	"link probes": {
		enable: func(in *suiteInput) {
			in.snap.BGP.LinkProbes.Continuous = true
			in.snap.SharedKey = make([]byte, 32)
		},
		objects: []string{"causeway-links"},
	},
	"unserved": {
		enable:  func(in *suiteInput) { in.snap.BGP.Services.ClusterIPs = []netip.Prefix{prefix("10.96.0.0/16")} },
		objects: []string{"causeway-services"},
	},
	"felix/workload/peering": {
		enable:  func(in *suiteInput) { in.peering = []model.LinkAddr{{Link: "cali1", Addr: addr("fd04::179")}} },
		objects: []string{"address cali1 fd04::179"},
	},
}

// TestUnusedFeatures checks that the suite has each feature, and that the features cost nothing while they are unused.
func TestUnusedFeatures(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	n := newSuiteNode(t)
	cost := func(withFeatures bool) string {
		n.restart(withFeatures)
		n.apply(newSuiteInput())
		kernel := n.settled()
		descriptors, _ := os.ReadDir("/proc/self/fd")
		state, _ := filepath.Glob(n.stateDir + "/*")
		run, _ := filepath.Glob(n.runDir + "/*")
		return fmt.Sprintf("%d descriptors, files %v %v, kernel:\n%s", len(descriptors), state, run, strings.Join(kernel, "\n"))
	}
	want := cost(false)
	if got := cost(true); got != want {
		t.Errorf("with the features: %s\nwithout them: %s", got, want)
	}
	probes := fmt.Sprint(n.d.Probes())
	for _, f := range n.d.features.List() {
		if _, ok := featureCases[f.String()]; !ok {
			t.Errorf("add the feature %q to featureCases", f)
		}
		if faults := f.Faults(); len(faults) > 0 || !strings.Contains(probes, "{"+f.String()+" ") {
			t.Errorf("%s: faults %v, liveness probes %s", f, faults, probes)
		}
	}
}

// TestFeatures_Slow checks each feature alone, and all of them together.
func TestFeatures_Slow(t *testing.T) {
	var all []featureCase
	for name, c := range featureCases {
		if c.provedBy == "" {
			all = append(all, c)
			t.Run(strings.Fields(filepath.Base(name))[0], func(t *testing.T) { checkFeatures(t, c) })
		}
	}
	t.Run("together", func(t *testing.T) { checkFeatures(t, all...) })
}

func checkFeatures(t *testing.T, cases ...featureCase) {
	if !sandbox.ReexecTest(t) {
		return
	}
	n, in := newSuiteNode(t), newSuiteInput()
	var objects, damage []string
	for _, c := range cases {
		c.enable(in)
		objects = append(objects, c.objects...)
		damage = append(damage, c.damage...)
	}
	enable := func() []string {
		if in.snap.Felix.WireGuard.Enabled() {
			n.provideWireGuard()
		}
		n.apply(in)
		return n.settled(objects...)
	}
	n.restart(true)
	n.apply(newSuiteInput())
	unused := n.settled()
	used := enable()
	checkNumbers(t, without(used, unused))

	// A restart writes nothing (I3).
	n.stop()
	n.await(used, "the stop")
	if writes := n.writes(func() {
		n.restart(true)
		n.apply(in)
		n.settled()
	}); len(writes) > 0 {
		t.Errorf("the restart has written:\n%s", strings.Join(writes, "\n"))
	}

	// Drift is repaired without a resync (I5).
	if len(cases) > 1 {
		damage = []string{"nft flush ruleset"}
	} else {
		damage = append(damage, n.commonDamage(without(used, unused))...)
	}
	for _, script := range damage {
		n.sh(script)
		n.await(used, script)
	}

	// Missing input removes nothing (I4).
	for name, snap := range incompleteSnapshots(&in.snap) {
		n.restart(true)
		n.d.Set(snap)
		time.Sleep(quietTime())
		if text := n.difference(used, "a start with "+name); text != "" {
			t.Fatal(text)
		}
	}

	// Removal leaves nothing, by an agent that finds the feature disabled, and without an agent.
	n.restart(true)
	n.apply(newSuiteInput())
	n.await(unused, "disabling")
	enable()
	n.stop()
	_, err := Cleanup(t.Context(), n.log, "")
	n.must(err)
	n.sh("ip address flush dev cali1 scope global") // a pod's link goes with the pod
	n.await(unused, "Cleanup")
}

// incompleteSnapshots returns the snapshots of an agent that starts while an input is missing. Its pods, policies and
// Services are not read either.
func incompleteSnapshots(whole *model.Snapshot) map[string]*model.Snapshot {
	noNode, noFelix, noBGP := *whole, *whole, *whole
	noNode.Nodes = whole.Nodes[1:]
	noFelix.Felix = model.Felix{NFTables: true}
	noFelix.FelixUnknown, noFelix.FelixDefault = true, false
	noBGP.BGP = model.BGPConfig{Unknown: true}
	if whole.Felix.Egress.Enabled() { // its rules exempt the ranges of Services only while those are advertised
		noBGP.BGP.Services = whole.BGP.Services
	}
	cached := newSuiteInput().snap // from before the feature was enabled
	cached.Saved, cached.FelixUnknown, cached.EgressKnown = true, true, false
	cached.BGP = whole.BGP
	cached.BGP.Balancer = model.Balancer{}
	cached.DNSServers.Pending = true
	return map[string]*model.Snapshot{
		"no Node": &noNode, "an invalid FelixConfiguration": &noFelix, "an invalid BGPConfiguration": &noBGP, "an old disk cache": &cached,
	}
}

var (
	// firstRule finds the first chain with a rule, and that rule's handle, in the output of nft -a.
	firstRule = regexp.MustCompile(`chain (\S+) { # handle \d+\n(?:\t\ttype .*\n)?\t\t.* # handle (\d+)`)
	// filledSet finds a set or map with elements.
	filledSet = regexp.MustCompile(`(set|map) (\S+) { # handle \d+\n(?:\t\t.*\n)*?\t\telements`)
)

// commonDamage returns scripts that damage each kind of object among some lines of a dump.
func (n *suiteNode) commonDamage(lines []string) (scripts []string) {
	for _, table := range owned.Tables() {
		if !slices.Contains(lines, fmt.Sprintf("%s: %[1]s", table)) {
			continue
		}
		name := table.Family.String() + " " + table.Name
		listing := n.sh("nft -a list table " + name)
		rule := firstRule.FindStringSubmatch(listing)
		// The handle is valid only until the table is written again.
		scripts = slices.Insert(scripts, 0, fmt.Sprintf("nft delete rule %s %s handle %s", name, rule[1], rule[2]))
		scripts = append(scripts, "nft flush table "+name, "nft delete table "+name, "nft 'add table "+name+" { flags dormant; }'", "nft flush ruleset")
		if set := filledSet.FindStringSubmatch(listing); set != nil {
			scripts = append(scripts, fmt.Sprintf("nft flush %s %s %s", set[1], name, set[2]))
		}
	}
	for _, line := range lines {
		switch f := strings.Fields(line); f[0] {
		case "link":
			scripts = append(scripts, "ip link set down dev "+f[1])
			if f[1] != suiteTunnel { // the agent cannot start wireguard-go
				scripts = append(scripts, "ip link delete "+f[1])
			}
			if !strings.HasPrefix(f[1], "bw") { // an ifb device ignores its MTU, and does not route
				scripts = append(scripts, "ip link set mtu 1300 dev "+f[1], "echo 1 >/proc/sys/net/ipv4/conf/"+f[1]+"/rp_filter")
			}
		case "address":
			scripts = append(scripts, fmt.Sprintf("ip address delete %s dev %s", f[2], f[1]))
		case "rule":
			scripts = append(scripts, fmt.Sprintf("ip %s rule delete priority %s", f[1], strings.TrimSuffix(f[2], ":")))
		case "route":
			scripts = append(scripts, fmt.Sprintf("ip %s route flush table %s", f[1], f[slices.Index(f, "table")+1]))
		case "neighbour":
			scripts = append(scripts, fmt.Sprintf("ip %s neighbour flush nud permanent dev %s", f[1], f[4]))
		}
	}
	var distinct []string
	for _, script := range scripts {
		if !slices.Contains(distinct, script) {
			distinct = append(distinct, script)
		}
	}
	return distinct
}

// numberPatterns find the numbers of each kind in a dump.
var numberPatterns = map[numbers.Kind]*regexp.Regexp{
	numbers.Table:    regexp.MustCompile(`(?:lookup|table) (\d+)`),
	numbers.Priority: regexp.MustCompile(`^rule -\d (\d+):`),
	numbers.Protocol: regexp.MustCompile(`^r.* proto (\d+)`),
	numbers.Mark:     regexp.MustCompile(`fwmark \w+/(0x\w+)`),
	numbers.Zone:     regexp.MustCompile(`zone set (\d+)`),
	numbers.Group:    regexp.MustCompile(`log .*group (\d+)`),
}

// checkNumbers fails for a number in the kernel that the registry lacks.
func checkNumbers(t *testing.T, lines []string) {
	for _, line := range lines {
		for kind, pattern := range numberPatterns {
			for _, match := range pattern.FindAllStringSubmatch(line, -1) {
				number, _ := strconv.ParseUint(match[1], 0, 32)
				if !slices.ContainsFunc(numbers.Registry, numbers.Entry{Kind: kind, First: uint32(number)}.Overlaps) {
					t.Errorf("register the %s %s in package numbers: %s", kind, match[1], line)
				}
			}
		}
	}
}
