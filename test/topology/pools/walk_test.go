// Package pools edits the IPPools of a running fabric, and compares the nodes' kernels with IPAM and the pools.
package pools

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var steps = flag.Int("steps", 100, "steps of TestLongWalk")

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// pool is an IPPool with blocks of eight addresses.
type pool struct {
	name        string
	cidr        netip.Prefix
	ipip, vxlan string
	uses        string
	selector    string

	deleted, disabled, manual, nat, withheld bool
}

func (p *pool) String() string {
	if p.deleted {
		return ""
	}
	mode := "Automatic"
	if p.manual {
		mode = "Manual"
	}
	return fmt.Sprintf("---\n{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: %s}, spec: {cidr: '%s', blockSize: %d, ipipMode: %s, vxlanMode: %s, "+
		"allowedUses: [%s], nodeSelector: '%s', disabled: %t, assignmentMode: %s, natOutgoing: %t, disableBGPExport: %t}}\n",
		p.name, p.cidr, p.cidr.Addr().BitLen()-3, p.ipip, p.vxlan, p.uses, p.selector, p.disabled, mode, p.nat, p.withheld)
}

// walk is the desired state of the fabric.
type walk struct {
	*scenario.Fabric
	rng       *rand.Rand
	hasIPIP   bool // the walk may select IPIP
	wireGuard bool // the walk switches WireGuard on and off
	pools     []*pool
	reserved  netip.Prefix
	labelled  map[string]bool // by node
	encrypted bool
	nodes     string // the manifest without labels
	added     int
}

// newWalk builds the lab. The agents do not run yet.
func newWalk(t *testing.T) *walk {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	w := &walk{
		Fabric:   scenario.Up(t, "one-subnet", func(o *lab.Options) { o.NoAgents = true }),
		rng:      rand.New(rand.NewPCG(seed, 0)),
		labelled: map[string]bool{"n1": true},
	}
	for name, cidr := range map[string]string{"a4": "10.244.0.0/27", "b4": "10.245.0.0/28", "a6": "fd00:244::/123", "b6": "fd00:245::/124"} {
		w.pools = append(w.pools, &pool{name: name, cidr: netip.MustParsePrefix(cidr), ipip: "Never", vxlan: "Always", uses: "Workload, Tunnel", selector: "all()"})
	}
	slices.SortFunc(w.pools, func(a, b *pool) int { return strings.Compare(a.name, b.name) })
	w.nodes = operator.ManifestsOf(w.Fabric).Read(t, "nodes.yaml")
	w.write(t)
	return w
}

func (w *walk) write(t *testing.T) {
	var text strings.Builder
	for _, p := range w.pools {
		text.WriteString(p.String())
	}
	if w.reserved.IsValid() {
		fmt.Fprintf(&text, "---\n{apiVersion: projectcalico.org/v3, kind: IPReservation, metadata: {name: r}, spec: {reservedCIDRs: ['%s']}}\n", w.reserved)
	}
	fmt.Fprintf(&text, "---\n{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {wireguardEnabled: %t, wireguardEnabledV6: %[1]t}}\n", w.encrypted)
	nodes := w.nodes
	for name, labelled := range w.labelled {
		if labelled {
			nodes = strings.Replace(nodes, "name: "+name+"\n", "name: "+name+"\n  labels: {chosen: x}\n", 1)
		}
	}
	m := operator.ManifestsOf(w.Fabric)
	m.Write(t, "pools.yaml", text.String())
	m.Write(t, "nodes.yaml", nodes)
}

func pick[T any](w *walk, from ...T) T { return from[w.rng.IntN(len(from))] }

// rarely favours the default of a field, so that most steps have pools that serve.
func (w *walk) rarely(now bool) bool { return !now && w.rng.IntN(3) > 0 }

// edit changes one field, and returns the result for the log.
func (w *walk) edit() string {
	p := pick(w, w.pools...)
	switch w.rng.IntN(12) {
	case 0, 1:
		p.uses = pick(w, "Workload", "Tunnel", "Workload, Tunnel")
	case 2, 3:
		p.ipip = "Never"
		p.vxlan = pick(w, "Never", "Always", "CrossSubnet")
		if w.rng.IntN(2) == 0 && w.hasIPIP && p.cidr.Addr().Is4() {
			p.ipip, p.vxlan = p.vxlan, p.ipip
		}
	case 4:
		p.disabled = w.rarely(p.disabled)
	case 5:
		p.manual = w.rarely(p.manual)
	case 6:
		p.nat = !p.nat
	case 7:
		p.withheld = w.rarely(p.withheld)
	case 8:
		p.deleted = !p.deleted
		return fmt.Sprint(p.name, " deleted: ", p.deleted)
	case 9:
		p.selector = pick(w, "all()", "has(chosen)", "!has(chosen)")
	case 10:
		node := pick(w, w.Agents()...).Name()
		w.labelled[node] = !w.labelled[node]
		return fmt.Sprint("labels: ", w.labelled)
	default:
		w.reserved = pick(w, netip.Prefix{}, netip.PrefixFrom(p.cidr.Addr(), p.cidr.Bits()+1))
		return fmt.Sprint("reserved: ", w.reserved)
	}
	return p.name + strings.TrimSuffix(strings.TrimPrefix(p.String(), "---"), "\n")
}

// addPod adds a pod if a pool has an address for it. No device of any node may have that address.
func (w *walk) addPod(t *testing.T, n *lab.Node) {
	ctx := scenario.Context(t, time.Minute)
	if n.CNIStatus(ctx) != nil {
		return
	}
	w.added++
	p, err := n.AddPod(ctx, fmt.Sprint("added", w.added), lab.PodOptions{})
	if err != nil {
		if !strings.Contains(err.Error(), "pool") {
			t.Fatal(err)
		}
		return
	}
	w.Pods = append(w.Pods, p)
	for _, other := range w.Agents() {
		devices, err := w.deviceAddresses(other)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range p.Addresses {
			if device := devices[a.Addr()]; device != "" {
				t.Fatalf("%s got %s, which %s of %s has", p, a.Addr(), device, other)
			}
		}
	}
}

func (w *walk) deletePod(t *testing.T, i int) {
	if err := w.Pods[i].Node().DeletePod(scenario.Context(t, time.Minute), w.Pods[i].Name); err != nil {
		t.Fatal(err)
	}
	w.Pods = slices.Delete(w.Pods, i, i+1)
}

func (w *walk) step(t *testing.T) {
	ctx := scenario.Context(t, time.Minute)
	for range 1 + w.rng.IntN(4) {
		t.Log(w.edit())
	}
	if w.wireGuard && w.rng.IntN(8) == 0 {
		w.encrypted = !w.encrypted
		t.Log("WireGuard:", w.encrypted)
	}
	w.write(t)
	n := pick(w, w.Agents()...)
	if w.rng.IntN(4) == 0 {
		time.Sleep(time.Duration(w.rng.IntN(400)) * time.Millisecond) // selects the point of the crash
		t.Log("kill", n)
		if err := n.Kill(ctx, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if i := w.rng.IntN(8); i < len(w.Pods) {
		w.deletePod(t, i)
	}
	w.addPod(t, n)
}

func TestRandomWalk_Slow(t *testing.T) { newWalk(t).run(t, 5) }

// TestLongWalk adds WireGuard and IPIP.
func TestLongWalk(t *testing.T) {
	w := newWalk(t)
	ctx := scenario.Context(t, time.Minute)
	_, err := w.Node("sw").Exec(ctx, "ip", "link", "add", "probe", "type", "ipip", "remote", "192.0.2.1")
	w.hasIPIP = err == nil
	if !w.hasIPIP {
		sandbox.SkipFeature(t, "IPIP")
	}
	w.wireGuard = true
	for _, n := range w.Agents() {
		if err := n.ProvideWireGuard(ctx, "wireguard.cali", "wg-v6.cali"); err != nil {
			t.Fatal(err)
		}
	}
	w.run(t, *steps)
}

// switchOnWithoutAddresses switches VXLAN on while no pool has addresses for its devices, and then provides them.
func (w *walk) switchOnWithoutAddresses(t *testing.T) {
	for _, stage := range []struct {
		vxlan, uses string
		awaited     []string // by n1
	}{
		{"Never", "Workload", nil},
		{"Always", "Workload", []string{"n2", "n3"}},
		{"Always", "Workload, Tunnel", nil},
	} {
		for _, p := range w.pools {
			p.vxlan = stage.vxlan
			p.uses = stage.uses
		}
		w.write(t)
		scenario.Eventually(t, time.Minute, fmt.Sprintf("vxlanMode %s, allowedUses %s", stage.vxlan, stage.uses), func() error {
			if err := w.compare(t.Context()); err != nil {
				return err
			}
			all, err := w.readAllocations()
			if err != nil {
				return err
			}
			awaited, err := w.awaited(t.Context(), w.Node("n1"), all)
			if err == nil && !slices.Equal(awaited, stage.awaited) {
				return fmt.Errorf("n1 waits for %v, want %v", awaited, stage.awaited)
			}
			return err
		})
	}
}

// run makes random edits while pods come and go and agents crash.
func (w *walk) run(t *testing.T, steps int) {
	for _, n := range w.Agents() {
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	w.AddPods(t, 1)
	compare := func() error { return w.compare(t.Context()) }
	scenario.Eventually(t, time.Minute, "the start", compare)

	w.switchOnWithoutAddresses(t)

	// n1 loses its tunnel addresses without a replacement. The other nodes have pods, and keep theirs.
	w.deletePod(t, 0)
	for _, p := range w.pools {
		p.uses = "Workload"
		p.deleted = p.name[0] == 'a'
	}
	w.write(t)
	scenario.Eventually(t, time.Minute, "no pool for tunnels", compare)
	for _, p := range w.pools {
		p.uses = "Workload, Tunnel"
		p.deleted = false
	}
	w.write(t)

	for i := range steps {
		w.step(t)
		scenario.Eventually(t, time.Minute, fmt.Sprint("step ", i), compare)
	}
}
