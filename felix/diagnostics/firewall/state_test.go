package firewall

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestAtRouting checks the mark and the conntrack exemption with which a packet is routed, and the later findings.
func TestAtRouting(t *testing.T) {
	const mangle, raw = "iptables -t mangle -A PREROUTING ", "iptables -t raw -A PREROUTING "
	chain := func(kind, hook string, priority int, rules string) string {
		return fmt.Sprintf("nft 'table inet fw { chain %s { type %s hook %[1]s priority %[3]d; %[4]s; }; }'\n", hook, kind, priority, rules)
	}
	for _, c := range []struct{ name, in, rules, want string }{
		{"MARK", "cali1", mangle + "-j MARK --set-mark 0xff\n" + mangle + "-p udp --sport 1000:5000 -j MARK --set-mark 0x10/0xf0", "0x1f/0x0"},
		{"a match on the mark", "cali1", mangle + "-m mark ! --mark 0/1 -j MARK --set-mark 4\n" + mangle + "-m mark --mark 0 -j MARK --or-mark 2", "0x2/0x0"},
		{"through the connection", "cali1", mangle + "-j CONNMARK --set-mark 0x33\n" + mangle + "-j CONNMARK --restore-mark --mask 0xf", "0x3/0x0"},
		{"an unknown match", "cali1", mangle + "-m length --length 100 -j MARK --or-mark 8", "0x0/0x8"},
		{"after a possible accept", "cali1", mangle + "-m length --length 100 -j ACCEPT\n" + mangle + "-j MARK --or-mark 8", "0x0/0x8"},
		{"nat", "cali1", "iptables-legacy -t nat -A PREROUTING -j MARK --or-mark 0x4000", "0x4000/0x0"},
		{"nftables", "cali1", chain("filter", "prerouting", 0, "ct mark set 6; meta mark set ct mark and 3 or 8; mark and 2 != 0 mark set mark xor 1"), "0xb/0x0"},
		{"a map", "cali1", chain("filter", "prerouting", 0, "mark set ip saddr map { 10.0.0.1 : 1 }"), "0x0/0xffffffff"},
		{"a route chain", "", chain("route", "output", -150, "mark set 1"), "0x1/0x0"},
		{"a filter chain does not reroute", "", chain("filter", "output", -150, "mark set 1"), "0x0/0x0"},
		{"NOTRACK", "cali1", raw + "-p udp --dport 53 -j NOTRACK; iptables -t nat -A PREROUTING -j MARK --set-mark 1", "0x0/0x0 untracked"},
		{"CT", "cali1", raw + "-j CT --zone 1", "0x0/0x0"},
		{"possible NOTRACK", "cali1", raw + "-m length --length 100 -j CT --notrack", "0x0/0x0 maybe"},
		{"notrack after conntrack", "cali1", chain("filter", "prerouting", -150, "notrack"), "0x0/0x0"},
		{"untracked is not new", "cali1", chain("filter", "prerouting", -300, "notrack") + chain("filter", "input", 0, "ct state new,established accept; drop"), "0x0/0x0 untracked drops"},
		{"untracked is accepted", "cali1", raw + "-j NOTRACK\n" + chain("filter", "input", 0, "ct state untracked accept; drop"), "0x0/0x0 untracked"},
	} {
		p := trace.Packet{Src: netip.MustParseAddr("10.245.0.1"), Dst: netip.MustParseAddr("169.254.20.10"), Protocol: 17, SrcPort: 4000, DstPort: 53, In: c.in}
		if c.in == "" {
			p.Out = "eth0"
		}
		kerneltest.Must(t, sandbox.Do(netns(t, c.rules), func() error {
			r, err := ReadAllHooks(t.Context(), false)
			if err != nil {
				return err
			}
			err = r.ReadNAT(t.Context(), p)
			s := r.AtRouting(p)
			got := fmt.Sprintf("%#x/%#x", s.Mark.Value, s.Mark.Unknown) + map[bool]string{true: " untracked"}[s.Untracked()] + map[bool]string{true: " maybe"}[s.MayNoTrack != ""]
			for _, f := range r.Evaluate(p) {
				got += map[bool]string{true: " drops", false: " may drop"}[f.Drops]
			}
			if got != c.want {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
			return err
		}))
	}
}

// TestClusterCIDR reads the range from the rules of each mode of kube-proxy.
func TestClusterCIDR(t *testing.T) {
	const cidr, cidr6 = "10.244.0.0/16", "fd00:10:244::/57"
	for _, c := range []struct{ name, rules, want string }{
		{"none", "", ""},
		{"iptables", byIPTables, cidr},
		{"legacy", strings.Replace(byIPTables, "iptables-restore", "iptables-legacy-restore", 1), cidr},
		{"nftables", byNFTables, cidr},
		{"nftables 1.37", byNFTables137, cidr},
		{"IPVS", byIPVS, cidr},
		{"by interface", strings.Replace(byIPTables, "! -s "+cidr, "! -i cali+", 1), ""},
		{"IPv6", "ip6tables -t nat -N KUBE-MARK-MASQ; ip6tables -t nat -N KUBE-SVC-A; ip6tables -t nat -A KUBE-SVC-A ! -s " + cidr6 + " -d fd96::1 -j KUBE-MARK-MASQ", cidr6},
		{"nftables, IPv6", "nft 'table ip6 kube-proxy { chain services { ip6 saddr != " + cidr6 + " mark set mark or 0x4000; }; }'", cidr6},
	} {
		kerneltest.Must(t, sandbox.Do(netns(t, c.rules), func() error {
			if got := fmt.Sprint((&Checker{}).ClusterCIDRs(t.Context())); got != "["+c.want+"]" {
				t.Errorf("%s: %s, want %s", c.name, got, c.want)
			}
			return nil
		}))
	}
}

func TestInAmbientMesh(t *testing.T) {
	ns := netns(t, `ipset create istio-inpod-probes-v4 hash:ip comment; ipset add istio-inpod-probes-v4 10.1.0.1 comment uid
nft 'table inet istio-ambient-nat { set istio-inpod-probes-v6 { type ipv6_addr; elements = { fd00::1 }; }; }'`)
	kerneltest.Must(t, sandbox.Do(ns, func() error {
		for pod, want := range map[string]bool{"10.1.0.1": true, "10.1.0.2": false, "fd00::1": true, "fd00::2": false} {
			if InAmbientMesh(netip.MustParseAddr(pod)) != want {
				t.Errorf("%s: want %t", pod, want)
			}
		}
		return nil
	}))
}
