package firewall

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/test/sandbox"
)

// The rules of kube-proxy for the NodePort Service 10.96.0.1:80 with two pods.
const (
	byIPTables = `iptables-restore --noflush <<'EOF'
*nat
:KUBE-SERVICES - [0:0]
:KUBE-NODEPORTS - [0:0]
:KUBE-MARK-MASQ - [0:0]
:KUBE-EXT-A - [0:0]
:KUBE-SVC-A - [0:0]
:KUBE-SEP-1 - [0:0]
:KUBE-SEP-2 - [0:0]
-A PREROUTING -m comment --comment "kubernetes service portals" -j KUBE-SERVICES
-A OUTPUT -m comment --comment "kubernetes service portals" -j KUBE-SERVICES
-A KUBE-MARK-MASQ -j MARK --or-mark 0x4000
-A KUBE-SERVICES -d 10.96.0.1/32 -p tcp -m comment --comment "shop/web cluster IP" -m tcp --dport 80 -j KUBE-SVC-A
-A KUBE-SERVICES -m comment --comment "kubernetes service nodeports; NOTE: this must be the last rule in this chain" -m addrtype --dst-type LOCAL -j KUBE-NODEPORTS
-A KUBE-NODEPORTS -p tcp -m comment --comment shop/web -m tcp --dport 30080 -j KUBE-EXT-A
-A KUBE-EXT-A -m comment --comment "masquerade traffic for shop/web external destinations" -j KUBE-MARK-MASQ
-A KUBE-EXT-A -j KUBE-SVC-A
-A KUBE-SVC-A ! -s 10.244.0.0/16 -d 10.96.0.1/32 -p tcp -m comment --comment "shop/web cluster IP" -m tcp --dport 80 -j KUBE-MARK-MASQ
-A KUBE-SVC-A -m comment --comment "shop/web -> 10.244.0.1:8080" -m statistic --mode random --probability 0.50000000000 -j KUBE-SEP-1
-A KUBE-SVC-A -m comment --comment "shop/web -> 10.244.0.2:8080" -j KUBE-SEP-2
-A KUBE-SEP-1 -s 10.244.0.1/32 -m comment --comment shop/web -j KUBE-MARK-MASQ
-A KUBE-SEP-1 -p tcp -m comment --comment shop/web -m tcp -j DNAT --to-destination 10.244.0.1:8080
-A KUBE-SEP-2 -s 10.244.0.2/32 -m comment --comment shop/web -j KUBE-MARK-MASQ
-A KUBE-SEP-2 -p tcp -m comment --comment shop/web -m tcp -j DNAT --to-destination 10.244.0.2:8080
COMMIT
EOF`
	byNFTables = `nft -f - <<'EOF'
table ip kube-proxy {
	map service-ips { type ipv4_addr . inet_proto . inet_service : verdict; elements = { 10.96.0.1 . tcp . 80 comment "shop/web" : goto service-A-shop/web/tcp/ }; }
	map service-nodeports { type inet_proto . inet_service : verdict; elements = { tcp . 30080 : goto external-A-shop/web/tcp/ }; }
	chain mark-for-masquerade { meta mark set meta mark or 0x4000; }
	chain service-A-shop/web/tcp/ {
		ip daddr 10.96.0.1 tcp dport 80 ip saddr != 10.244.0.0/16 jump mark-for-masquerade
		numgen random mod 2 vmap { 0 : goto endpoint-1, 1 : goto endpoint-2 }
	}
	chain external-A-shop/web/tcp/ { jump mark-for-masquerade; goto service-A-shop/web/tcp/; }
	chain endpoint-1 { ip saddr 10.244.0.1 jump mark-for-masquerade; meta l4proto tcp dnat to 10.244.0.1:8080; }
	chain endpoint-2 { ip saddr 10.244.0.2 jump mark-for-masquerade; meta l4proto tcp dnat to 10.244.0.2:8080; }
	chain services { ip daddr . meta l4proto . th dport vmap @service-ips; fib daddr type local meta l4proto . th dport vmap @service-nodeports; }
	chain nat-prerouting { type nat hook prerouting priority -100; jump services; }
	chain nat-output { type nat hook output priority -100; jump services; }
}
EOF`
	// As of Kubernetes 1.37.
	byNFTables137 = `nft -f - <<'EOF'
table ip kube-proxy {
	set cluster-ips { type ipv4_addr; elements = { 10.96.0.1 }; }
	set nodeport-ips { type ipv4_addr; elements = { 10.0.0.1 }; }
	map service-ips { type ipv4_addr . inet_proto . inet_service : verdict; elements = { 10.96.0.1 . tcp . 80 : goto service-A-shop/web/tcp/ }; }
	map service-nodeports { type inet_proto . inet_service : verdict; elements = { tcp . 30080 : goto external-A-shop/web/tcp/ }; }
	chain service-A-shop/web/tcp/ { meta l4proto tcp dnat ip to numgen random mod 2 map { 0 : 10.244.0.1 . 8080, 1 : 10.244.0.2 . 8080 }; }
	chain external-A-shop/web/tcp/ { meta mark set meta mark or 0x4000; goto service-A-shop/web/tcp/; }
	chain services {
		ip daddr @cluster-ips ip saddr != 10.244.0.0/16 meta mark set meta mark or 0x4000
		ip daddr . meta l4proto . th dport vmap @service-ips
		ip daddr @nodeport-ips meta l4proto . th dport vmap @service-nodeports
	}
	chain nat-prerouting { type nat hook prerouting priority -100; jump services; }
	chain nat-output { type nat hook output priority -100; jump services; }
}
EOF`
)

// netns returns a network namespace in which a shell script has run.
func netns(t *testing.T, script string) string {
	ns := sandbox.NetNS(t)
	kerneltest.Must(t, sandbox.Do(ns, func() error {
		if text, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, text)
		}
		return nil
	}))
	return ns
}

// connection is a TCP connection with the expected result of outcome.
type connection struct{ name, from, in, to, out, want string }

// outcome describes the translation of a connection in ns, and kube-proxy's refusals. servers are those of IPVS.
func (c connection) outcome(t *testing.T, ns string, servers ...netip.AddrPort) string {
	to := netip.MustParseAddrPort(c.to)
	p := trace.Packet{Src: netip.MustParseAddr(c.from), Dst: to.Addr(), DstPort: to.Port(), Protocol: 6, In: c.in, Out: c.out}
	var words []string
	kerneltest.Must(t, sandbox.Do(ns, func() error {
		r, err := ReadAllHooks(t.Context(), false)
		if err != nil {
			return err
		}
		got, err := r.translate(t.Context(), p, servers, len(servers) > 0)
		for _, b := range got.Backends {
			words = append(words, b.To.String())
			if b.Masqueraded {
				words = append(words, "masked")
			}
		}
		if got.Doubt != "" {
			words = append(words, "doubt: "+got.Doubt)
		}
		for _, f := range r.Evaluate(p) {
			words = append(words, fmt.Sprintf("refusal %d", f.Refusal))
		}
		return err
	}))
	return strings.Join(words, " ")
}

// TestBackends checks the backends and masquerade flags that are found in each kind of kube-proxy rules.
// test/topology/reach compares more cases with a running kube-proxy.
func TestBackends(t *testing.T) {
	const plain, masked = "10.244.0.1:8080 10.244.0.2:8080", "10.244.0.1:8080 masked 10.244.0.2:8080 masked"
	for mode, rules := range map[string]string{"iptables": byIPTables, "nftables": byNFTables, "nftables137": byNFTables137} {
		ns := netns(t, rules)
		for _, c := range []connection{
			{"a pod", "10.244.7.7", "cali1", "10.96.0.1:80", "*", plain},
			{"a pod behind it", "10.244.0.1", "cali1", "10.96.0.1:80", "*", "10.244.0.1:8080 masked 10.244.0.2:8080"},
			{"the host", "10.0.0.1", "", "10.96.0.1:80", "*", masked},
			{"another port", "10.244.7.7", "cali1", "10.96.0.1:81", "*", ""},
			{"another address", "10.244.7.7", "cali1", "10.96.0.2:80", "*", ""},
			{"the port of the node", "192.0.2.1", "eth0", "10.0.0.1:30080", "", masked},
			{"the same port elsewhere", "192.0.2.1", "eth0", "10.0.0.2:30080", "*", ""},
		} {
			if got := c.outcome(t, ns); got != c.want {
				t.Errorf("%s, %s: %q, want %q", mode, c.name, got, c.want)
			}
		}
	}
}

// TestUnknownNAT checks that a nat rule that cannot be evaluated is a doubt only if it may change the result.
func TestUnknownNAT(t *testing.T) {
	ns := netns(t, byIPTables+`
iptables -t nat -I KUBE-SERVICES -d 10.96.0.2 -m ttl --ttl-eq 3 -j DNAT --to-destination 10.244.0.9
iptables -t nat -I KUBE-SERVICES -s 10.244.7.1 -m ttl --ttl-eq 3 -j RETURN
iptables -t nat -I KUBE-SERVICES -s 10.244.7.2 -m ttl --ttl-eq 3 -j KUBE-MARK-MASQ
iptables -t nat -I PREROUTING -d 10.96.0.3 -p tcp -j REDIRECT --to-ports 81
nft 'table ip other { chain c { type nat hook prerouting priority -110; ip daddr 10.96.0.4 dnat to 10.244.0.4; }; }'`)
	const plain, doubt = "10.244.0.1:8080 10.244.0.2:8080 ", "doubt: iptables-nft, table nat, chain "
	for _, c := range []connection{
		{"possible DNAT", "10.244.7.7", "cali1", "10.96.0.2:80", "*", doubt + "KUBE-SERVICES"},
		{"possible return", "10.244.7.1", "cali1", "10.96.0.1:80", "*", plain + doubt + "KUBE-SERVICES"},
		{"possible return without effect", "10.244.7.1", "cali1", "10.96.0.9:80", "*", ""},
		{"possible masquerading", "10.244.7.2", "cali1", "10.96.0.1:80", "*", plain + doubt + "KUBE-SERVICES"},
		{"unknown target", "10.244.7.7", "cali1", "10.96.0.3:80", "*", doubt + "PREROUTING"},
		{"a foreign table", "10.244.7.7", "cali1", "10.96.0.4:80", "*", "10.244.0.4:80"},
	} {
		if got := c.outcome(t, ns); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// byIPVS has the ipsets and rules of kube-proxy's IPVS mode. 192.0.2.2 and port 30002 have traffic policy Local, and
// 192.0.2.1 has source ranges.
const byIPVS = `ipset restore <<'EOF'
create KUBE-CLUSTER-IP hash:ip,port
add KUBE-CLUSTER-IP 10.96.0.1,tcp:80
create KUBE-LOAD-BALANCER hash:ip,port
add KUBE-LOAD-BALANCER 192.0.2.1,tcp:80
add KUBE-LOAD-BALANCER 192.0.2.2,tcp:80
create KUBE-LOAD-BALANCER-LOCAL hash:ip,port
add KUBE-LOAD-BALANCER-LOCAL 192.0.2.2,tcp:80
create KUBE-LOAD-BALANCER-FW hash:ip,port
add KUBE-LOAD-BALANCER-FW 192.0.2.1,tcp:80
create KUBE-LOAD-BALANCER-SOURCE-CIDR hash:ip,port,net
add KUBE-LOAD-BALANCER-SOURCE-CIDR 192.0.2.1,tcp:80,198.51.100.0/24
create KUBE-NODE-PORT-TCP bitmap:port range 0-65535
add KUBE-NODE-PORT-TCP 30001
add KUBE-NODE-PORT-TCP 30002
create KUBE-NODE-PORT-LOCAL-TCP bitmap:port range 0-65535
add KUBE-NODE-PORT-LOCAL-TCP 30002
EOF
iptables-restore <<'EOF'
*nat
:KUBE-SERVICES - [0:0]
:KUBE-LOAD-BALANCER - [0:0]
:KUBE-NODE-PORT - [0:0]
:KUBE-MARK-MASQ - [0:0]
-A PREROUTING -j KUBE-SERVICES
-A KUBE-MARK-MASQ -j MARK --or-mark 0x4000
-A KUBE-SERVICES -m set --match-set KUBE-LOAD-BALANCER dst,dst -j KUBE-LOAD-BALANCER
-A KUBE-SERVICES ! -s 10.244.0.0/16 -m set --match-set KUBE-CLUSTER-IP dst,dst -j KUBE-MARK-MASQ
-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODE-PORT
-A KUBE-SERVICES -m set --match-set KUBE-CLUSTER-IP dst,dst -j ACCEPT
-A KUBE-LOAD-BALANCER -m set --match-set KUBE-LOAD-BALANCER-LOCAL dst,dst -j RETURN
-A KUBE-LOAD-BALANCER -j KUBE-MARK-MASQ
-A KUBE-NODE-PORT -p tcp -m set --match-set KUBE-NODE-PORT-LOCAL-TCP dst -j RETURN
-A KUBE-NODE-PORT -p tcp -m set --match-set KUBE-NODE-PORT-TCP dst -j KUBE-MARK-MASQ
COMMIT
*filter
:KUBE-PROXY-FIREWALL - [0:0]
:KUBE-SOURCE-RANGES-FIREWALL - [0:0]
-A INPUT -j KUBE-PROXY-FIREWALL
-A KUBE-PROXY-FIREWALL -m set --match-set KUBE-LOAD-BALANCER-FW dst,dst -j KUBE-SOURCE-RANGES-FIREWALL
-A KUBE-SOURCE-RANGES-FIREWALL -m set --match-set KUBE-LOAD-BALANCER-SOURCE-CIDR dst,dst,src -j RETURN
-A KUBE-SOURCE-RANGES-FIREWALL -j DROP
COMMIT
EOF`

// TestIPVSRules checks masquerading and source ranges in IPVS mode. The test supplies the real server.
func TestIPVSRules(t *testing.T) {
	ns := netns(t, byIPVS)
	const plain, masked = "10.244.0.1:8080", "10.244.0.1:8080 masked"
	for _, c := range []connection{
		{"a pod", "10.244.7.7", "cali1", "10.96.0.1:80", "", plain},
		{"not a pod", "198.51.100.1", "eth0", "10.96.0.1:80", "", masked},
		{"in the source ranges", "198.51.100.1", "eth0", "192.0.2.1:80", "", masked},
		{"outside the source ranges", "203.0.113.1", "eth0", "192.0.2.1:80", "", fmt.Sprintf("%s refusal %d", masked, SourceRanges)},
		{"policy Local", "203.0.113.1", "eth0", "192.0.2.2:80", "", plain},
		{"a node port", "203.0.113.1", "eth0", "10.0.0.1:30001", "", masked},
		{"a node port with policy Local", "203.0.113.1", "eth0", "10.0.0.1:30002", "", plain},
	} {
		if got := c.outcome(t, ns, netip.MustParseAddrPort(plain)); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
