package encryption

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// echoSize needs many packets, and exceeds the tunnel's MTU for a pod that is older than the tunnel.
const echoSize = 20000

// serve runs a TCP server that returns echoSize bytes, followed by the client's address.
func serve(t *testing.T, at traffic.Space, port uint16) {
	var l net.Listener
	must(t, at.Do(func() (err error) {
		config := net.ListenConfig{}
		config.SetMultipathTCP(false)
		l, err = config.Listen(context.Background(), "tcp", fmt.Sprintf(":%d", port))
		return err
	}))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				if _, err := io.CopyN(c, c, echoSize); err == nil {
					fmt.Fprint(c, c.RemoteAddr().(*net.TCPAddr).IP)
				}
			}()
		}
	}()
}

// exchange returns the client's address as the server saw it. bind is optional.
func exchange(from traffic.Space, bind netip.Addr, to netip.AddrPort) (netip.Addr, error) {
	d := net.Dialer{Timeout: lab.Slow(time.Minute)}
	if bind.IsValid() {
		d.LocalAddr = &net.TCPAddr{IP: bind.AsSlice()}
	}
	var c net.Conn
	if err := from.Do(func() (err error) { c, err = d.Dial("tcp", to.String()); return err }); err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(lab.Slow(time.Minute))); err != nil {
		return netip.Addr{}, err
	}
	data := bytes.Repeat([]byte("x"), echoSize)
	if _, err := c.Write(data); err != nil {
		return netip.Addr{}, err
	}
	reply, err := io.ReadAll(c)
	if err != nil {
		return netip.Addr{}, err
	}
	return netip.ParseAddr(string(bytes.TrimPrefix(reply, data)))
}

// proxy has kube-proxy's rules for one backend, reduced to their effect. Port 80 of the cluster IP and the NodePort 30080
// have the policy Cluster, and the NodePort 30081 has externalTrafficPolicy Local.
type proxy struct{ add, remove string }

var iptablesProxy = proxy{`
$iptables -t nat -N SERVICES
$iptables -t nat -A PREROUTING -j SERVICES
$iptables -t nat -A OUTPUT -j SERVICES
$iptables -t nat -A SERVICES -d $service ! -s $pool -j MARK --or-mark 0x4000
$iptables -t nat -A SERVICES -p tcp --dport 30080 -m addrtype --dst-type LOCAL -j MARK --or-mark 0x4000
$iptables -t nat -A SERVICES -d $service -p tcp --dport 80 -j DNAT --to $backend
$iptables -t nat -A SERVICES -p tcp -m multiport --dports 30080,30081 -m addrtype --dst-type LOCAL -j DNAT --to $backend
$iptables -t nat -A POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE --random-fully
`, `
for chain in PREROUTING OUTPUT; do $iptables -t nat -D $chain -j SERVICES; done
$iptables -t nat -F SERVICES; $iptables -t nat -X SERVICES
$iptables -t nat -D POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE --random-fully
`}

// nftablesProxy has no clusterCIDR, so it masquerades nothing for the cluster IP. It also has another masqueradeBit.
var nftablesProxy = proxy{`nft 'table $ip proxy {
	chain services {
		tcp dport 30080 fib daddr type local meta mark set meta mark or 0x100
		$ip daddr $service tcp dport 80 dnat to $backend
		tcp dport { 30080, 30081 } fib daddr type local dnat to $backend
	}
	chain prerouting { type nat hook prerouting priority -100; jump services; }
	chain output { type nat hook output priority -100; jump services; }
	chain postrouting { type nat hook postrouting priority 100; meta mark and 0x100 != 0 meta mark set meta mark xor 0x100 masquerade fully-random; }
}'`, "nft delete table $ip proxy"}

// service is a Service of one family.
type service struct {
	family             int
	clusterIP, backend netip.AddrPort
}

func serviceOf(family int, backend *lab.Pod) service {
	return service{family, netip.MustParseAddrPort([]string{"10.96.0.10:80", "[fd00:96::10]:80"}[family]), netip.AddrPortFrom(backend.Address(family == 1), 8080)}
}

// install writes the rules on a node, until the test ends.
func (s service) install(t *testing.T, n *lab.Node, p proxy) {
	words := strings.NewReplacer("$iptables", []string{"iptables", "ip6tables"}[s.family], "$ip", []string{"ip", "ip6"}[s.family],
		"$service", s.clusterIP.Addr().String(), "$pool", pools[s.family].String(), "$backend", s.backend.String())
	sh(t, n, "%s\nip route replace %s via %s", words.Replace(p.add), s.clusterIP.Addr(), host(s.family, 1))
	t.Cleanup(func() {
		if out, err := n.Exec(context.Background(), "sh", "-ec", words.Replace(p.remove)); err != nil {
			t.Error(out, err)
		}
	})
}

// host returns an address of the subnet of one-subnet.
func host(family, n int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf([]string{"10.10.0.%d", "fd00:10:10::%d"}[family], n))
}

func hostsAndServices(t *testing.T, f *fabric) {
	t.Run("iptables", func(t *testing.T) { servicesWith(t, f, iptablesProxy) })
	t.Run("nftables", func(t *testing.T) { servicesWith(t, f, nftablesProxy) })
}

// servicesWith runs on one-subnet. The backend is n2's pod, and the switch is a client outside the cluster.
func servicesWith(t *testing.T, f *fabric, p proxy) {
	n1, n2, sw := f.Node("n1"), f.Node("n2"), f.Node("sw")
	client, backend := f.pod("n1"), f.pod("n2")
	serve(t, backend, 8080)
	serve(t, n2, 6443)
	sh(t, sw, "ip address replace 10.10.0.1/24 dev br0; ip address replace fd00:10:10::1/64 dev br0")
	for family, v6 := range []bool{false, true} {
		host := func(n int) netip.Addr { return host(family, n) }
		at, none, s := netip.AddrPortFrom, netip.Addr{}, serviceOf(family, backend)
		clusterIP, target := s.clusterIP, s.backend
		tunnel, third := operator.Status(t, n1).WireGuard.Devices[family].Address, operator.Status(t, f.Node("n3")).WireGuard.Devices[family].Address
		for _, n := range f.Agents() {
			s.install(t, n, p)
		}
		sh(t, n2, "ip address replace %s dev eth1 preferred_lft 0", host(112))
		scenario.Reach(t, time.Minute, []traffic.Endpoint{{Space: sw}}, []traffic.Endpoint{{Space: n1, Addrs: []netip.Addr{host(11)}}})
		stop := f.capture(t)
		for _, c := range []struct {
			name       string
			from       traffic.Space
			bind, seen netip.Addr // seen is not checked if it is the zero Addr
			to         netip.AddrPort
		}{
			{"pod to pod", client, none, client.Address(v6), target},
			{"pod to a host-network server", client, none, client.Address(v6), at(host(12), 6443)},
			{"pod to another address of that host", client, none, client.Address(v6), at(host(112), 6443)},
			{"pod to its own node", backend, none, backend.Address(v6), at(host(12), 6443)},
			{"host to pod", n1, none, tunnel, target},
			{"host with its node address to pod", n1, host(11), tunnel, target},
			{"pod to cluster IP", client, none, client.Address(v6), clusterIP},
			{"host to cluster IP", n1, none, tunnel, clusterIP},
			{"pod to its own node's NodePort", client, none, tunnel, at(host(11), 30080)},
			{"outside to NodePort", sw, none, tunnel, at(host(11), 30080)},
			{"outside to local NodePort", sw, none, host(1), at(host(12), 30081)},
			{"pod to another node's local NodePort", client, none, client.Address(v6), at(host(12), 30081)},
			{"pod to a third node's NodePort", client, none, third, at(host(13), 30080)},
			{"host to a third node's NodePort", n1, none, third, at(host(13), 30080)},
			{"pod to the NodePort of the backend's node", client, none, none, at(host(12), 30080)},
		} {
			if seen, err := exchange(c.from, c.bind, c.to); err != nil || c.seen.IsValid() && seen != c.seen {
				t.Errorf("%s, %s: the server saw %s, want %s; %v", c.name, c.to, seen, c.seen, err)
			}
		}
		must(t, stop().Err())
		if p == iptablesProxy { // explain needs kube-proxy's chain names in nftables
			contains(t, sh(t, f.Node("n1"), "causewayctl explain %s %s || true", host(11), target), "the source is translated to "+tunnel.String(), "encrypted by WireGuard for n2")
			contains(t, sh(t, f.Node("n3"), "causewayctl explain %s %s || true", client.Address(v6), at(host(13), 30080)), "encrypted by WireGuard for n2")
		}
	}
}
