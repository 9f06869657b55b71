package firewall

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestBypasses(t *testing.T) {
	const hook = "-A FORWARD -m comment --comment cali:0123456789abcdef -j cali-FORWARD"
	p := trace.Packet{Src: netip.IPv4Unspecified(), Dst: netip.MustParseAddr("10.1.0.7"), In: "*", Out: "cali1"}
	for _, c := range []struct{ name, rules, want string }{
		{"MicroK8s, flannel", "-A FORWARD -d 10.1.0.0/16 -j ACCEPT;" + hook, "FORWARD"},
		{"kube-proxy", "-A FORWARD -j OTHER;-A OTHER -m mark --mark 0x4000/0x4000 -j ACCEPT;" + hook, "OTHER"},
		{"the chain's policy accepts", "-A FORWARD -p tcp -j RETURN;" + hook, "FORWARD"},
		{"another network", "-A FORWARD -d 10.2.0.0/16 -j ACCEPT;" + hook, ""},
		{"a list of drops", "-A FORWARD -j OTHER;-A OTHER -p udp -j RETURN;-A OTHER -s 192.0.2.1 -j DROP;" + hook, ""},
		{"pods are excepted", "-A FORWARD -j OTHER;-A OTHER -o cali+ -j RETURN;-A OTHER -j ACCEPT;" + hook, ""},
		{"Insert", hook + ";-A FORWARD -j ACCEPT", ""},
		{"policy in nftables", "-A FORWARD -j ACCEPT;" + strings.Replace(hook, "cali-FORWARD", "cali-vxlan", 1), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			sandbox.Unshare(t)
			for command := range strings.SplitSeq("-N OTHER;-N cali-FORWARD;-N cali-vxlan;"+c.rules, ";") {
				sandbox.Run(t, strings.Fields("iptables-nft "+command)...)
			}
			rules, err := ReadAllHooks(t.Context(), false)
			if err != nil {
				t.Fatal(err)
			}
			if _, got, _ := strings.Cut(strings.Join(rules.Bypasses(p), ";"), "chain "); got != c.want {
				t.Errorf("chain %q, want %q", got, c.want)
			}
		})
	}
}
