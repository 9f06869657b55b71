package felix

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestEgressWithIPTables(t *testing.T) { testEgress(t, false) }
func TestEgressWithNFTables(t *testing.T) { testEgress(t, true) }

// testEgress checks how egress addresses are connected to the other parts, on a host whose firewall drops by default.
func testEgress(t *testing.T, nftables bool) {
	if !sandbox.ReexecTest(t) {
		return
	}
	parts := new(otherParts)
	d := newDataplane(t, parts)
	sandbox.Run(t, "iptables-nft", "-P", "FORWARD", "DROP")
	addr, pod := netip.MustParseAddr("10.0.0.255"), endpoint("x", "10.0.0.1")
	disabled := testSnapshot()
	disabled.Felix.IPTables, disabled.Felix.NFTables, disabled.Felix.NFTablesDisabled = "nft", nftables, !nftables
	enabled := *disabled
	enabled.Felix.Egress.Support, enabled.EgressKnown = model.EgressPerNamespace, true
	enabled.Egress = []model.EgressAddress{{Addr: addr, Holders: []string{"a"}}}
	wantAccepts := func(t *testing.T, want int) {
		sandbox.Eventually(t, func() string {
			if rules := sandbox.Run(t, "iptables-nft", "-S"); strings.Count(rules, "egress.cali+")+strings.Count(rules, "0x400000/0x400000") != want {
				return fmt.Sprintf("want %d rules of egress addresses:\n%s", want, rules)
			}
			return ""
		})
	}
	t.Run("running", func(t *testing.T) {
		d.Connect(Consumers{BGP: parts, Publisher: parts})
		runTasks(t, d)
		rules := []model.EgressRule{{To: netip.MustParsePrefix("0.0.0.0/0"), Via: addr}}
		d.SetEgress(&model.EgressUpdate{PodsKnown: true, ClientsKnown: true, Ranges: []model.EgressRange{{Source: netip.MustParsePrefix("10.0.0.0/24"), Rules: rules}}})
		d.Set(&enabled)
		policies := watch.NewPolicies(watch.Options{Node: "a", Policy: true}, d.SetPolicy, func() {})
		policies.SetPending(nil)
		policies.Flush()
		sandbox.Until(t, "readiness", func() bool { return d.Healthy() == nil })
		sandbox.Run(t, "ip", "link", "add", pod.HostInterface, "up", "type", "veth", "peer", "name", "pod")
		sandbox.Run(t, "ip", "link", "set", "pod", "up")
		if err := d.Attach(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
		if pods := sandbox.Run(t, "nft", "list", "map", "ip", "causeway-egress", "pods"); !strings.Contains(pods, "10.0.0.1 : jump") {
			t.Errorf("Attach has returned before the pod is steered:\n%s", pods)
		}
		var st status.Status
		if d.AddStatus(&st, true); len(st.Egress.Addresses) != 1 || !st.Egress.Addresses[0].Held || st.Egress.Addresses[0].Via != "a" || st.MTU != 1500 {
			t.Errorf("status %+v, MTU %d", st.Egress, st.MTU)
		}
		wantAccepts(t, 4)
		d.Set(disabled)
		wantAccepts(t, 0)
		d.Set(&enabled)
		wantAccepts(t, 4)
	})
	_, err := Cleanup(t.Context(), d.cfg.Log, "")
	if left := sandbox.Run(t, "sh", "-c", "nft list tables; ip link; ip rule; ip route show table all"); err != nil || strings.Contains(left, "egress") || strings.Contains(left, "fwmark") {
		t.Errorf("Cleanup returned %v and left:\n%s", err, left)
	}
}
