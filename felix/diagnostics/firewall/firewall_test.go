package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/test/sandbox"
)

// firewalld is the table that firewalld 1.3 creates, with eth0 in the public zone and no rule for pods.
const firewalld = `table inet firewalld {
	chain filter_FORWARD {
		type filter hook forward priority filter + 10; policy accept;
		ct state { established, related } accept
		ct status dnat accept
		iifname "lo" accept
		ct state invalid drop
		ip6 daddr { ::/96, ::ffff:0.0.0.0/96 } reject with icmpv6 addr-unreachable
		jump filter_FORWARD_ZONES
		reject with icmpx admin-prohibited
	}
	chain filter_FORWARD_ZONES {
		%s
		iifname "eth0" goto filter_FWD_public
		goto filter_FWD_public
	}
	chain filter_FWD_public { meta l4proto { icmp, ipv6-icmp } accept; }
	chain filter_FWD_trusted { accept; }
}`

// TestEvaluate evaluates packets against typical nftables rules, read from the kernel.
func TestEvaluate(t *testing.T) {
	out := trace.Packet{Src: netip.MustParseAddr("10.245.0.1"), Dst: netip.MustParseAddr("203.0.113.9"), Protocol: 6, DstPort: 80, In: "cali1", Out: "eth0"}
	anywhere := out
	anywhere.Dst, anywhere.Protocol, anywhere.DstPort, anywhere.Out = netip.IPv4Unspecified(), 0, 0, "*"
	in := trace.Packet{Src: out.Dst, Dst: netip.MustParseAddr("10.30.0.11"), Protocol: 6, DstPort: 179, In: "eth0"}
	ipip, vxlan := in, in
	ipip.Protocol, ipip.DstPort = 4, 0
	vxlan.Protocol, vxlan.DstPort = 17, 4789
	for _, c := range []struct {
		name, rules string
		packet      trace.Packet
		want        string
	}{
		{"nothing", "", out, ""},
		{"a policy", `table inet fw { chain through { type filter hook forward priority 0; policy drop; }; }`, out, "table inet fw, chain through drops"},
		{"a policy of the other family", `table ip6 fw { chain through { type filter hook forward priority 0; policy drop; }; }`, out, ""},
		{"pods are let through", `table inet fw { chain through { type filter hook forward priority 0; policy drop; iifname "cali*" accept; oifname "cali*" accept; }; }`, anywhere, ""},
		{"established only", `table inet fw { chain through { type filter hook forward priority 0; policy accept; ct state established,related accept; reject with icmpx admin-prohibited; }; }`, anywhere, "table inet fw, chain through drops"},
		{"by a map", `table inet fw { chain through { type filter hook forward priority 0; ct state vmap { established : accept, new : drop }; }; }`, anywhere, "table inet fw, chain through drops"},
		{"a port", `table inet fw { chain through { type filter hook forward priority 0; policy drop; tcp dport 80 accept; }; }`, out, ""},
		{"unspecified port", `table inet fw { chain through { type filter hook forward priority 0; policy drop; tcp dport 80 accept; }; }`, anywhere, "table inet fw, chain through may drop"},
		{"a set", `table inet fw { set s { type ipv4_addr; }; chain through { type filter hook forward priority 0; policy drop; ip saddr @s accept; }; }`, out, "table inet fw, chain through may drop"},
		{"firewalld", fmt.Sprintf(firewalld, ""), anywhere, "table inet firewalld, chain filter_FORWARD may drop"},
		{"firewalld, TCP", fmt.Sprintf(firewalld, ""), out, "table inet firewalld, chain filter_FORWARD drops"},
		{"firewalld, trusted", fmt.Sprintf(firewalld, "ip saddr 10.245.0.0/16 goto filter_FWD_trusted"), out, ""},
		{"ours", `table inet causeway { chain through { type filter hook forward priority 0; policy drop; }; }`, out, ""},
		{"iptables chain reported once", `table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }`, out, "iptables-nft, table filter, chain FORWARD drops"},
		{"native chain in an iptables table", `table ip filter { chain forward { type filter hook forward priority 0; policy drop; }; }`, out, "table ip filter, chain forward drops"},
		{"native rule in an iptables chain", `table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; ct state established,related accept; }; }`, out, "table ip filter, chain FORWARD drops"},
		{"uncertain accept in a chain that accepts", `table inet fw { chain through { type filter hook forward priority 0; ip ttl 1 accept; }; }`, out, ""},
		{"local destination", `table inet fw { chain incoming { type filter hook input priority 0; policy drop; fib daddr type local accept; }; }`, in, ""},
		{"BGP", `table inet fw { chain incoming { type filter hook input priority 0; policy drop; iifname "lo" accept; tcp dport 22 accept; }; }`, in, "table inet fw, chain incoming drops"},
		{"IPIP", `table inet fw { chain incoming { type filter hook input priority 0; policy drop; meta l4proto 4 accept; }; }`, ipip, ""},
		{"IPIP beside a port", `table inet fw { chain incoming { type filter hook input priority 0; policy drop; tcp dport 22 accept; icmp type echo-request accept; }; }`, ipip, "table inet fw, chain incoming drops"},
		{"in a range of ports", `table inet fw { chain through { type filter hook forward priority 0; tcp dport 70-90 drop; }; }`, out, "table inet fw, chain through drops"},
		{"outside of ranges", `table inet fw { chain through { type filter hook forward priority 0; tcp dport 81-90 drop; tcp dport < 80 drop; tcp dport != 1-100 drop; tcp dport { 1-79, 81-65535 } drop; }; }`, out, ""},
		{"a set of prefixes", `table ip fw { chain through { type filter hook forward priority 0; ip saddr { 10.244.0.0/15, 192.0.2.1 } ip daddr != { 10.0.0.0/8, 224.0.0.0/3 } drop; }; }`, out, "table ip fw, chain through drops"},
		{"a prefix with a mask", `table inet fw { chain through { type filter hook forward priority 0; ip saddr 10.245.128.0/17 drop; ip6 saddr ::/1 drop; }; }`, out, ""},
		{"a mask that is no prefix", `table inet fw { chain through { type filter hook forward priority 0; ip saddr and 0.0.0.255 == 0.0.0.1 drop; }; }`, out, "table inet fw, chain through may drop"},
		{"interfaces", `table inet fw { chain through { type filter hook forward priority 0; iif lo accept; iifname { "eth0", "cali1" } oifname != "cali*" ip protocol tcp ct state != invalid drop; }; }`, out, "table inet fw, chain through drops"},
		{"a concatenation", `table inet fw { chain through { type filter hook forward priority 0; ip saddr . tcp dport { 10.245.0.1 . 81 } drop; }; }`, out, "table inet fw, chain through may drop"},
		{"a rate", `table inet fw { chain through { type filter hook forward priority 0; limit rate over 1/second counter log drop; }; }`, out, "table inet fw, chain through may drop"},
		{"VXLAN", `table inet fw { chain incoming { type filter hook input priority 0; policy drop; udp dport 4789 accept; tcp dport 22 accept; }; }`, vxlan, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := evaluate(t, c.packet, "nft -f - <<'EOF'\n"+c.rules+"\nEOF"); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

// The iptables rules of Docker, ufw and Causeway that affect pod traffic.
const (
	docker = `iptables-$B -P FORWARD DROP; iptables-$B -N DOCKER-USER; iptables-$B -A FORWARD -j DOCKER-USER; iptables-$B -A DOCKER-USER -j RETURN
		iptables-$B -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; iptables-$B -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
		`
	ufw = `iptables-$B -N ufw-before; iptables-$B -A FORWARD -j ufw-before; iptables-$B -A ufw-before -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
		iptables-$B -A ufw-before -p icmp -m icmp --icmp-type 8 -j ACCEPT; iptables-$B -N ufw-reject; iptables-$B -A FORWARD -j ufw-reject; iptables-$B -A ufw-reject -j REJECT
		`
	passage = `iptables-$B -A FORWARD -i cali+ -m comment --comment cali:0123456789abcdef -j ACCEPT
		`
	ruled = `iptables-$B -I FORWARD -i cali+ -m comment --comment cali:0123456789abcdef -j ACCEPT
		iptables-$B -N cali-FORWARD; iptables-$B -I FORWARD -m comment --comment cali:0123456789abcdef -j cali-FORWARD
		`
)

// TestEvaluateIPTables evaluates pod and host traffic against both iptables backends.
func TestEvaluateIPTables(t *testing.T) {
	out := trace.Packet{Src: netip.MustParseAddr("10.245.0.1"), Dst: netip.MustParseAddr("203.0.113.9"), Protocol: 6, DstPort: 80, In: "cali1", Out: "eth0"}
	in := trace.Packet{Src: out.Dst, Dst: netip.MustParseAddr("10.30.0.11"), Protocol: 6, DstPort: 179, In: "eth0"}
	toHost := out
	toHost.Dst, toHost.Out = in.Dst, ""
	for _, c := range []struct {
		name, rules string
		packet      trace.Packet
		want        string // of chain
	}{
		{"Docker", docker, out, "FORWARD drops"},
		{"Docker, and we let pods pass", docker + passage, out, ""},
		{"Docker, and our policy chain comes first", docker + ruled, out, ""},
		{"an operator's rule for Docker", docker + passage + `iptables-$B -I DOCKER-USER -i cali+ -d 203.0.113.0/24 -j DROP`, out, "FORWARD drops"},
		{"one for other networks", docker + passage + `iptables-$B -I DOCKER-USER ! -s 10.0.0.0/8 -j DROP`, out, ""},
		{"one for other ports", docker + passage + `iptables-$B -I DOCKER-USER -p tcp -m multiport --dports 22,443 -j DROP`, out, ""},
		{"unsupported match", docker + passage + `iptables-$B -I DOCKER-USER -m length --length 100:200 -j DROP`, out, "FORWARD may drop"},
		{"partly unsupported rule", docker + passage + `iptables-$B -I DOCKER-USER -p tcp ! --sport 53 --dport 80 -j DROP`, out, "FORWARD may drop"},
		{"unsupported match that accepts", passage + `iptables-$B -I FORWARD -m length --length 100:200 -j ACCEPT`, out, ""},
		{"ufw, which rejects", ufw + passage, out, "FORWARD drops"},
		{"the host, and our policy chain comes first", `iptables-$B -P INPUT DROP; iptables-$B -N cali-INPUT; iptables-$B -A INPUT -i cali+ -m comment --comment cali:0123456789abcdef -j cali-INPUT`, toHost, ""},
		{"BGP", `iptables-$B -P INPUT DROP; iptables-$B -A INPUT -i lo -j ACCEPT; iptables-$B -A INPUT -p tcp --dport 22 -j ACCEPT`, in, "INPUT drops"},
		{"BGP is let in", `iptables-$B -P INPUT DROP; iptables-$B -A INPUT -s 203.0.113.9 -p tcp --dport 179 -j ACCEPT`, in, ""},
	} {
		for _, backend := range []string{"nft", "legacy"} {
			t.Run(c.name+"/"+backend, func(t *testing.T) {
				want := c.want
				if want != "" {
					want = "iptables-" + backend + ", table filter, chain " + want
				}
				if got := evaluate(t, c.packet, "B="+backend+"\n"+c.rules); got != want {
					t.Errorf("%q, want %q", got, want)
				}
			})
		}
	}
}

// TestPreAndPostrouting checks drops before and after the routing decision.
func TestPreAndPostrouting(t *testing.T) {
	p := trace.Packet{
		Src: netip.MustParseAddr("10.245.0.1"), Dst: netip.MustParseAddr("10.245.9.9"), Protocol: 6, DstPort: 8080, In: "cali1", Out: "eth0",
		FirstDst: netip.MustParseAddr("10.96.0.1"), FirstDstPort: 80,
	}
	for _, c := range []struct{ name, rules, want string }{
		{"nothing", "", ""},
		{"raw", "iptables-nft -t raw -A PREROUTING -i cali1 -d 10.96.0.1 -j DROP", "iptables-nft, table raw, chain PREROUTING drops"},
		{"after translation", "iptables-nft -t raw -A PREROUTING -d 10.245.9.9 -j DROP", ""},
		{"mangle", "iptables-legacy -t mangle -A FORWARD -d 10.245.9.9 -p tcp --dport 8080 -j DROP", "iptables-legacy, table mangle, chain FORWARD drops"},
		{"postrouting", "iptables-nft -t mangle -A POSTROUTING -o eth0 -j DROP", "iptables-nft, table mangle, chain POSTROUTING drops"},
		{"our raw chain does not accept", "iptables-nft -t raw -N cali-PREROUTING; iptables-nft -t raw -A PREROUTING -m comment --comment cali:0123456789abcdef -j cali-PREROUTING; iptables-nft -t raw -A PREROUTING -j DROP",
			"iptables-nft, table raw, chain PREROUTING drops"},
		{"nftables", `nft 'table inet fw { chain before { type filter hook prerouting priority -300; iifname "cali1" drop; }; }'`, "table inet fw, chain before drops"},
		{"firewalld's check of sources", `nft 'table inet fw { chain before { type filter hook prerouting priority -290; fib saddr . mark . iif oif missing drop; }; }'`, ""},
		{"reverse path check that drops", `nft 'table inet fw { chain before { type filter hook prerouting priority -290; iifname "cali1" fib saddr . iif oif exists drop; }; }'`, "table inet fw, chain before drops"},
	} {
		t.Run(c.name, func(t *testing.T) {
			read := func(ctx context.Context, own ...string) (*Rules, error) {
				r, err := ReadAllHooks(ctx, false, own...)
				r.ReturnInterface = "cali1"
				return r, err
			}
			if got := evaluateWith(t, read, p, c.rules); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

// TestWithoutNFTables checks a kernel that has only legacy iptables, as on GKE and Synology.
func TestWithoutNFTables(t *testing.T) {
	dir := t.TempDir()
	for program, message := range map[string]string{
		"iptables-nft-save": "iptables-nft-save v1.8.9 (nf_tables): Could not fetch rule set generation id: Invalid argument",
	} {
		kerneltest.Must(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\necho '"+message+"' >&2\nexit 4\n"), 0o755))
	}
	kerneltest.Must(t, os.Symlink("iptables-nft-save", filepath.Join(dir, "ip6tables-nft-save")))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	in := trace.Packet{Src: netip.MustParseAddr("203.0.113.9"), Dst: netip.MustParseAddr("10.30.0.11"), Protocol: 6, DstPort: 179, In: "eth0"}
	if got, want := evaluate(t, in, "iptables-legacy -P INPUT DROP"), "iptables-legacy, table filter, chain INPUT drops"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// evaluate runs shell commands in a new network namespace and returns the findings for p.
func evaluate(t *testing.T, p trace.Packet, commands string) string {
	t.Helper()
	return evaluateWith(t, Read, p, commands)
}

func evaluateWith(t *testing.T, read func(context.Context, ...string) (*Rules, error), p trace.Packet, commands string) string {
	t.Helper()
	ns := sandbox.NetNS(t)
	var findings []string
	kerneltest.Must(t, sandbox.Do(ns, func() error {
		if text, err := exec.Command("sh", "-ec", commands).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, text)
		}
		r, err := read(t.Context(), "causeway")
		if err != nil {
			return err
		}
		for _, f := range r.Evaluate(p) {
			findings = append(findings, f.Where+map[bool]string{true: " drops", false: " may drop"}[f.Drops])
		}
		return nil
	}))
	return strings.Join(findings, "; ")
}

// TestParseIPVS parses the format of /proc/net/ip_vs.
func TestParseIPVS(t *testing.T) {
	const list = `IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
TCP  0A600001:0050 rr  
  -> 0AF50001:1F90      Masq    1      0          0         
  -> 0AF50102:1F90      Masq    1      0          0         
UDP  0A600001:0050 rr  
TCP  [fd96:0000:0000:0000:0000:0000:0000:0001]:0050 rr 
  -> [fd00:0000:0000:0000:0000:0000:0000:0001]:0051      Masq    1      0          0         
`
	for _, c := range []struct {
		protocol uint8
		to, want string
	}{
		{6, "10.96.0.1:80", "[10.245.0.1:8080 10.245.1.2:8080]"}, {17, "10.96.0.1:80", "[]"}, {6, "10.96.0.1:81", "[]"}, {6, "[fd96::1]:80", "[[fd00::1]:81]"},
	} {
		to := netip.MustParseAddrPort(c.to)
		if got, _ := parseIPVS(list, trace.Packet{Protocol: c.protocol, Dst: to.Addr(), DstPort: to.Port()}); fmt.Sprint(got) != c.want {
			t.Errorf("%d %s: %s, want %s", c.protocol, c.to, got, c.want)
		}
	}
}
