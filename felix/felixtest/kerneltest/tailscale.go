package kerneltest

import (
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// tailscale adds the marking of a Tailscale subnet router (util/linuxfw) to a node with forward and untracked policies.
// Tailscale marks the packets from its link in the forward hook, and masquerades those that still have exactly that mark.
func tailscale(t *testing.T, n *Node, start Start) {
	forward := Global("forward", "has(host)", policy.Ingress, Port(model.RuleAllow, 6, 80))
	cache := Global("cache", "has(host)", policy.Ingress, Port(model.RuleAllow, 6, 11211))
	forward.ApplyOnForward, cache.ApplyOnForward, cache.Untracked = true, true, true
	n.setUplinkEndpoints()
	Must(t, n.Engine.SetPolicy(forward), n.Engine.SetPolicy(cache))
	n.start(start)
	n.Backend.InSync()
	n.Flush()
	// All links but one stand for Tailscale's.
	uplink := n.Packet(false, 6, "other", "outside", 80).In
	n.Lab.Run(t, "nft", `table inet tailscale {
		chain forward { type filter hook forward priority -1; iifname != `+uplink+` meta mark set meta mark and 0xff00ffff or 0x40000; }
	}`)
	n.Expect("the mark skips no policy", "outside > other:80 yes", "outside > other:81 no", "other > outside:81 no", "other > outside:11211 yes")

	n.Lab.Run(t, "nft", `table inet tailscale {
		chain postrouting { type filter hook postrouting priority srcnat; meta l4proto tcp meta mark and 0xff0000 != 0x40000 drop; }
	}`)
	n.Expect("only Tailscale's packets match its masquerade rule", "outside > other:80 yes", "other > outside:80 no", "other > outside:11211 no")
}
