package leaving

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const loss = "table netdev loss { chain loss { type filter hook ingress device %s priority 0; numgen random mod 100 < 5 drop; }; }"

const wireGuard = `apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: default}
spec: {wireguardEnabled: true, wireguardEnabledV6: true}
`

// lossyCase is an uplink of n1 that loses the packets which arrive at one of its ends.
type lossyCase struct {
	name           string
	uplink, other  string
	device, port   string
	vxlanMode      string
	wireGuard      bool
	strictRPFilter bool // at first
}

// TestLongLossyUplink leaves an uplink and returns to it, under connections that must all survive.
func TestLongLossyUplink(t *testing.T) {
	t.Parallel()
	for _, c := range []lossyCase{
		{name: "unnumbered from FRR", uplink: "eth1", other: "eth2", device: "n1", port: "eth1", vxlanMode: "Never", strictRPFilter: true},
		{name: "VXLAN from BIRD", uplink: "eth2", other: "eth1", device: "n1", port: "eth2", vxlanMode: "Always"},
		{name: "WireGuard to BIRD", uplink: "eth2", other: "eth1", device: "tor2", port: "eth1", vxlanMode: "Never", wireGuard: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t)
		})
	}
}

func (c lossyCase) up(t *testing.T) *scenario.Fabric {
	f := upRack(t, c.vxlanMode)
	if c.wireGuard {
		for _, n := range f.Agents() {
			must(t, n.ProvideWireGuard(t.Context(), "wireguard.cali", "wg-v6.cali"))
		}
		operator.ManifestsOf(f).Write(t, "felix.yaml", wireGuard)
	}
	f.AddPods(t, 1)
	f.WaitEstablished(t, time.Minute)
	f.PodsTalk(t, time.Minute)
	awaitLinks(t, f.Node("n1"), "probes on both uplinks", func(l *status.Links) bool {
		return len(l.Uplinks) == 2 && min(l.Uplinks[0].In.Probes, l.Uplinks[1].In.Probes) > 600
	})
	return f
}

func (c lossyCase) run(t *testing.T) {
	f := c.up(t)
	n1 := f.Node("n1")
	flows := connect(t, f)
	must(t, flows.losses(t))
	lossEnds := func() {
		t.Helper()
		scenario.Eventually(t, time.Minute, "the loss ends", func() error { return flows.losses(t) })
	}

	if c.strictRPFilter {
		run(t, n1, "sysctl", "-w", "net.ipv4.conf.all.rp_filter=1")
	}
	run(t, f.Node(c.device), "nft", fmt.Sprintf(loss, c.port))
	began := time.Now()
	awaitRefusal := func(reason string) {
		t.Helper()
		awaitLinks(t, n1, "a refusal", func(l *status.Links) bool {
			return len(l.Faults) > 0 && strings.Contains(l.Faults[0].NotLeft, reason)
		})
	}
	if c.strictRPFilter {
		awaitRefusal("rp_filter")
		run(t, n1, "sysctl", "-w", "net.ipv4.conf.all.rp_filter=2")
	}
	native, err := n1.HasWireGuard()
	must(t, err)
	if c.wireGuard && !native {
		awaitRefusal("wireguard-go")
		run(t, f.Node(c.device), "nft", "delete table netdev loss")
		lossEnds()
		sandbox.SkipFeature(t, "WireGuard")
		return
	}
	awaitLinks(t, n1, "the uplink is left", c.left)
	t.Logf("left after %s", time.Since(began).Round(time.Second))
	if flows.losses(t) == nil {
		t.Fatal("no connection uses the lossy uplink")
	}
	lossEnds()
	if out := run(t, n1, "causewayctl", "routes", "203.0.113.1"); !strings.Contains(out, "lossy uplink") {
		t.Errorf("causewayctl routes:\n%s", out)
	}

	if out := run(t, n1, "causewayctl", "explain", n1.Pods()[0].Address(false).String(), "203.0.113.1:80"); !strings.Contains(out, "translated to 10.0.0.11") {
		t.Errorf("causewayctl explain:\n%s", out)
	}

	t.Log("the agent restarts")
	must(t, n1.Daemon("agent").Kill(t.Context()))
	must(t, n1.Daemon("agent").Start(t.Context()))
	f.WaitEstablished(t, time.Minute)
	must(t, flows.losses(t))

	run(t, f.Node(c.device), "nft", "delete table netdev loss")
	t.Log("the other uplink fails")
	must(t, n1.LinkDown(c.other))
	lossEnds()
	awaitWarning(t, n1, "still sends")
	must(t, n1.LinkUp(c.other))
	f.WaitEstablished(t, time.Minute)
	time.Sleep(5 * time.Second) // the ToR begins its detour again
	lossEnds()
	awaitLinks(t, n1, "the uplink is still left", c.left)

	awaitWarning(t, n1, "")
	awaitLinks(t, n1, "the return", func(l *status.Links) bool { return len(l.Faults) == 0 })
	scenario.Eventually(t, time.Minute, "both directions use both uplinks", func() error {
		routes := run(t, n1, "ip", "route", "show", "203.0.113.1") + run(t, f.Node("spine"), "ip", "route", "show", "10.0.0.11")
		if strings.Count(routes, "nexthop") != 4 {
			return errors.New(routes)
		}
		return nil
	})
	must(t, flows.losses(t))
}

// TestLongLossyUplinkInVain leaves an uplink that static routes still use. Then the other uplink drops all packets.
func TestLongLossyUplinkInVain(t *testing.T) {
	t.Parallel()
	c := lossyCase{uplink: "eth2", vxlanMode: "Never"}
	f := c.up(t)
	n1, n2, tor2 := f.Node("n1"), f.Node("n2"), f.Node("tor2")
	run(t, n1, "ip", "route", "add", "10.0.0.12", "via", "10.2.1.0")
	run(t, tor2, "ip", "route", "add", "10.0.0.11", "via", "10.2.1.1")
	run(t, n1, "nft", fmt.Sprintf(loss, "eth2"))
	awaitLinks(t, n1, "the uplink is left", c.left)
	awaitWarning(t, n1, "still sends")
	run(t, n1, "ip", "route", "delete", "10.0.0.12", "via", "10.2.1.0")
	awaitWarning(t, n1, "") // only probes reach the ToR's static route
	run(t, n2, "ip", "route", "add", "10.0.0.11", "via", "10.2.2.0")
	awaitWarning(t, n1, "still receives")
	run(t, tor2, "ip", "route", "delete", "10.0.0.11", "via", "10.2.1.1")
	awaitWarning(t, n1, "")

	awaitLinks(t, n1, "the uplink is still left", c.left)
	run(t, f.Node("tor1"), "nft", "table inet dead { chain dead { type filter hook forward priority 0; drop; }; }")
	began := time.Now()
	awaitLinks(t, n1, "the return", func(l *status.Links) bool { return !c.left(l) })
	t.Logf("returned after %s", time.Since(began).Round(time.Second))
}

// awaitWarning waits for a warning of the link probes. With "" it waits until they have none.
func awaitWarning(t *testing.T, n *lab.Node, text string) {
	t.Helper()
	operator.Await(t, time.Minute, n, fmt.Sprintf("the warning %q", text), func(st status.Status) error {
		matches := func(w string) bool { return strings.HasPrefix(w, "link probes") && strings.Contains(w, text) }
		if slices.ContainsFunc(st.Warnings, matches) == (text != "") {
			return nil
		}
		time.Sleep(time.Second)
		return fmt.Errorf("%q", st.Warnings)
	})
}

func (c lossyCase) left(l *status.Links) bool {
	return slices.ContainsFunc(l.Faults, func(f status.LinkFault) bool { return f.Left && f.Interface == c.uplink })
}

func awaitLinks(t *testing.T, n *lab.Node, what string, done func(*status.Links) bool) {
	t.Helper()
	operator.Await(t, 4*time.Minute, n, what, func(st status.Status) error {
		if st.Links != nil && done(st.Links) {
			return nil
		}
		time.Sleep(time.Second) // a status query is expensive
		return fmt.Errorf("%+v", st.Links)
	})
}

func run(t *testing.T, n *lab.Node, command ...string) string {
	t.Helper()
	out, err := n.Exec(t.Context(), command...)
	must(t, err)
	return out
}
