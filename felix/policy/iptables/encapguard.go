package iptables

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// The chains that EncapGuard fills. ReversePath makes the first, and has packets other than TCP go to it.
const (
	EncapGuardChain = "cali-encap-guard"
	EncapHostChain  = "cali-encap-host" // leaves the host's own tunnels alone
	EncapVNIChain   = "cali-encap-vni"  // lets other VNIs pass
	EncapDropChain  = "cali-encap-drop"
)

// EncapGuard are the chains of table raw that drop, in one family, encapsulated packets to an
// address of this node unless set, an ipset of type hash:net, holds their source: what is
// inside of a tunnel's packet reaches pods as if a node had sent it. And it drops those that come in
// on an interface whose name begins with prefix, whoever they are for: natOutgoing would
// give a packet that a pod made up the node's own address, and the other node would take it.
// Pods that are allowed to send them (PodsIPIP, PodsVXLAN) are nobody's nodes either.
//
// What the kernel hands to somebody else's device passes: VXLAN of another VNI, and IPIP between
// the ends of a device in host. The sources of what is dropped are listed under the name of
// recent (xt_recent).
//
// In table raw, before connection tracking, a flood makes no entries, and a rule that came
// later ends flows that stand. The kernel puts fragments together before, where it tracks connections; where it does
// not, the first fragment, which has the ports, is dropped, and the others come to nothing.
//
// Where the kernel cannot match sets, nobody's packets are taken: no tunnel works, and none is open.
// Without xt_bpf, VXLAN of other VNIs is dropped too. Without xt_recent, no source is listed. Each of these matches has
// its own chain, because the kernel refuses a chain as a whole.
func EncapGuard(g model.EncapGuard, host []model.HostTunnel, family Family, prefix, set, recent string) []Chain {
	guard := Chain{Name: EncapGuardChain}
	own := Chain{Name: EncapHostChain}
	vni := Chain{Name: EncapVNIChain, Optional: true}
	drop := Chain{Name: EncapDropChain, Optional: true}
	look := func(what string, match []string, pods bool) {
		if !pods {
			r := Rule{Match: append([]string{"-i", prefix + "+"}, match...), Action: Drop(), Comment: what + " of a pod's own making"}
			guard.Rules, guard.Fallback = append(guard.Rules, r), append(guard.Fallback, r)
		}
		local := []string{"-m", "addrtype", "--dst-type", "LOCAL"}
		nodes := []string{"-m", "set", "!", "--match-set", set, "src"}
		comment := what + " that no node sent"
		guard.Rules = append(guard.Rules, Rule{Match: append(append(match[:len(match):len(match)], nodes...), local...), Action: Jump(EncapHostChain), Comment: comment})
		guard.Fallback = append(guard.Fallback, Rule{Match: append(match[:len(match):len(match)], local...), Action: Jump(EncapHostChain), Comment: comment})
	}
	if g.IPIP {
		look("IPIP", []string{"-p", "4"}, g.PodsIPIP)
		for _, t := range host {
			var match []string
			if t.Remote.IsValid() {
				match = append(match, "-s", t.Remote.String()+"/32")
			}
			if t.Local.IsValid() {
				match = append(match, "-d", t.Local.String()+"/32")
			}
			own.Rules = append(own.Rules, Rule{Match: append(match, "-p", "4"), Action: Return(), Comment: "a tunnel of the host's own"})
		}
	}
	if g.VXLANPort != 0 {
		look("VXLAN", []string{"-p", "udp", "-m", "udp", "--dport", fmt.Sprint(g.VXLANPort)}, g.PodsVXLAN)
		if g.VXLANVNI != 0 {
			vni.Rules = append(vni.Rules, Rule{Match: otherVNI(family, g.VXLANVNI), Action: Return(), Comment: "another VNI"})
		}
	}
	if len(guard.Rules) > 0 {
		own.Rules = append(own.Rules, Rule{Action: Jump(EncapVNIChain)})
		vni.Fallback = []Rule{{Action: Jump(EncapDropChain)}}
		vni.Rules = append(vni.Rules, vni.Fallback...)
		drop.Rules = append(drop.Rules, Rule{Match: []string{"-m", "recent", "--set", "--name", recent, "--mask", wholeMask(family), "--rsource"}, Action: Drop()})
		drop.Fallback = append(drop.Fallback, Rule{Action: Drop()})
	}
	return []Chain{guard, own, vni, drop}
}

func wholeMask(f Family) string {
	if f == IPv6 {
		return "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"
	}
	return "255.255.255.255"
}

// EncapDropped counts the packets that the guard has dropped since its rules were written.
func (r *Reconciler) EncapDropped(ctx context.Context) (packets uint64, err error) {
	k, ok := r.kernel.(Counter)
	if !ok {
		return 0, errors.New("iptables: rule counters are not available")
	}
	text, err := k.Count(ctx, Raw)
	if err != nil {
		return 0, fmt.Errorf("counters of table %s: %w", Raw, err)
	}
	for l := range strings.Lines(string(text)) {
		// [3:252] -A cali-encap-drop ... -j DROP
		numbers, rest, _ := strings.Cut(strings.TrimSpace(l), "] ")
		n, _, _ := strings.Cut(strings.TrimPrefix(numbers, "["), ":")
		if strings.HasPrefix(rest, "-A "+EncapDropChain+" ") && strings.HasSuffix(rest, "-j DROP") {
			met, err := strconv.ParseUint(n, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("cannot parse line %.60q", l)
			}
			packets += met
		}
	}
	return packets, nil
}
