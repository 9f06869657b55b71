package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

var firewalldTable = nft.Table{Family: nft.INet, Name: "firewalld"}

// droppedProbes describes the rules of the host's firewall that drop a feature's probe. It reads no rules unless the host
// has firewalld, or a feature has probes.
func droppedProbes(v features.View, guards [2]model.EncapGuard, list []features.Feature) (out []string) {
	firewalld, _ := firewalldTable.Exists() // blockedTraffic reports rules that cannot be read
	for family, guard := range guards {
		v.Family = family
		var probes []features.Probe
		if firewalld {
			probes = podProbes(v, guard)
		}
		for _, f := range features.All[features.Firewalled](list) {
			probes = append(probes, f.FirewallProbes(v)...)
		}
		out = union(out, evaluateProbes(probes, family == 1)...)
	}
	return out
}

// podProbes returns the probes of the traffic between pods.
func podProbes(v features.View, guard model.EncapGuard) (out []features.Probe) {
	if local := v.PodAddress(true); local.IsValid() {
		const link = model.WorkloadPrefix + "0"
		remote := cmp.Or(v.PodAddress(false), local.Next())
		for _, p := range []trace.Packet{{Src: local, Dst: remote, In: link, Out: v.Uplink}, {Src: remote, Dst: local, In: v.Uplink, Out: link}} {
			p.Protocol, p.DstPort = model.ProtocolTCP, features.SamplePort
			out = append(out, features.Probe{Packet: p, Traffic: "new connections of pods", ReturnLink: p.In})
		}
	}
	if guard.IPIP {
		out = append(out, v.FromNode(unix.IPPROTO_IPIP, 0, features.Probe{Traffic: "IPIP"})...)
	}
	if guard.VXLANPort != 0 {
		out = append(out, v.FromNode(model.ProtocolUDP, int(guard.VXLANPort), features.Probe{Traffic: "VXLAN"})...)
	}
	return out
}

func evaluateProbes(probes []features.Probe, v6 bool) (out []string) {
	if len(probes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	rules, err := firewall.ReadAllHooks(ctx, v6, append(owned.Names(), nftables.TableName)...)
	if err != nil {
		return []string{unreadableRules + err.Error()}
	}
	for _, p := range probes {
		for _, found := range evaluateProbe(p, *rules) {
			if found.Drops {
				out = union(out, found.Where+" drops "+p.Traffic)
			}
		}
	}
	return out
}

// evaluateProbe returns the chains that drop or may drop a probe.
func evaluateProbe(p features.Probe, rules firewall.Rules) []firewall.Finding {
	rules.ReturnInterface = p.ReturnLink
	rules.Exempt = p.Exempt
	rules.NoTrack = p.NoTrack
	if p.Stray == nil {
		return rules.Evaluate(p.Packet)
	}
	rules.Invalid = p.Stray.Invalid
	rules.TCPFlags = firewall.ACK
	if p.Stray.FIN {
		rules.TCPFlags |= firewall.FIN
	}
	return rules.EvaluatePrerouting(p.Packet, p.Stray.First, p.Stray.Last)
}

// union appends the texts that list lacks.
func union(list []string, texts ...string) []string {
	for _, text := range texts {
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}
