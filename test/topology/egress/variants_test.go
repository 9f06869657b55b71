package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongMesh runs the nodes in an iBGP mesh on one subnet, with nftables and strict reverse path filters.
func TestLongMesh(t *testing.T) {
	f := up(t, "testdata/mesh/mesh.clab.yml")
	for _, file := range []string{"pools.yaml", "gateway.yaml"} {
		f.manifests.Write(t, file, operator.Manifests(shipped+"/manifests").Read(t, file))
	}
	f.configure(t, "", "nftablesMode: Enabled")
	f.start(t)
	f.run(t,
		step{"clients have the egress address, and other pods their node's", sources},
		step{"traffic with pods and nodes, and replies, are not steered", notSteered},
		step{"policy sees the true source and destination", policy},
		drain.under(5),
		freeze.under(5),
		upgrade.under(5),
	)
}

// TestLongWireGuard requires encryption. A capture on both ToRs runs through all scenarios.
func TestLongWireGuard(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	for _, n := range f.Agents() {
		must(t, n.ProvideWireGuard(scenario.Context(t, time.Minute), "wireguard.cali", "wg-v6.cali"))
	}
	if native, _ := f.Agents()[0].HasWireGuard(); native {
		t.Log("this kernel has WireGuard")
	}
	f.configure(t, "causeway-net.github.io/wireguard-required: 'true'", "")
	stop := f.capture(t)
	f.start(t)
	f.awaitHandshakes(t)
	f.run(t,
		step{"clients have the egress address, and other pods their node's", sources},
		step{"large packets pass both tunnels", largePackets},
		step{"the holder sends ICMP errors", expireAtHolder},
		drain.under(2),
		freeze.under(2),
		upgrade.under(2),
	)
	must(t, stop().Err())
	f.run(t, step{"without WireGuard the capture sees the tunnel", func(t *testing.T, f *fabric) {
		f.configure(t, "", "")
		scenario.Eventually(t, time.Minute, "clear packets", func() error {
			stop := f.capture(t)
			err := hasSource(f.clients["n3"], partner, egressAddress)
			if seen := stop(); seen.Clear == 0 || seen.WireGuard > 0 {
				return errors.Join(err, fmt.Errorf("%+v", seen))
			}
			return err
		})
	}})
}

// awaitHandshakes waits until all nodes have a WireGuard session with each other. The clients' traffic proves only those
// with the active holder. A failed handshake is repeated after 5 s, which would be during the drain.
func (f *fabric) awaitHandshakes(t *testing.T) {
	t.Helper()
	want := len(pair{}) * (len(f.Agents()) - 1)
	for _, n := range f.Agents() {
		scenario.Eventually(t, time.Minute, "the handshakes of "+n.Name(), func() error {
			peers := sh(t, n, "wg show all latest-handshakes")
			if strings.Count(peers, "\n") != want || strings.Contains(peers, "\t0\n") {
				return fmt.Errorf("want %d peers with a handshake:\n%s", want, peers)
			}
			return nil
		})
	}
}

// expireAtHolder sends GRE packets whose TTL ends on the holder. They keep the pod's source, so the holder sends its ICMP
// errors to the pod's address.
func expireAtHolder(t *testing.T, f *fabric) {
	must(t, f.clients["n3"].Do(func() (err error) {
		for i, to := range partner {
			domain := [2]int{unix.AF_INET, unix.AF_INET6}[i]
			fd, openErr := unix.Socket(domain, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_GRE)
			if openErr != nil {
				return openErr
			}
			defer unix.Close(fd)
			level, option, address := unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.As16()})
			if to.Is4() {
				level, option, address = unix.IPPROTO_IP, unix.IP_TTL, &unix.SockaddrInet4{Addr: to.As4()}
			}
			err = errors.Join(err, unix.SetsockoptInt(fd, level, option, 2), unix.Sendto(fd, []byte("\x00\x00\x08\x00payload"), 0, address))
		}
		return err
	}))
	sources(t, f) // meanwhile the errors pass the capture
}

// capture counts the clear packets between pods, or between a pod and the server, on both ToRs. The result ends it.
func (f *fabric) capture(t *testing.T) func() traffic.Captured {
	var ranges []netip.Prefix
	for _, text := range []string{"10.244.0.0/15", "fd00:10:244::/47", "192.0.2.0/24", "2001:db8::/64"} {
		ranges = append(ranges, netip.MustParsePrefix(text))
	}
	tor1, err1 := traffic.StartCapture(f.Node("tor1"), ranges...)
	tor2, err2 := traffic.StartCapture(f.Node("tor2"), ranges...)
	must(t, errors.Join(err1, err2))
	stop := func() traffic.Captured {
		sum := tor1.Stop()
		sum.Add(tor2.Stop())
		return sum
	}
	t.Cleanup(func() { stop() })
	return stop
}

// TestLongFlowtable moves the address while the nodes offload other connections. `make test-vm` has a kernel with a flowtable.
func TestLongFlowtable(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	f.configure(t, "", "nftablesMode: Enabled, nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth")
	f.start(t)
	f.run(t, step{"the connections of other pods are offloaded", offloaded}, drain.under(1), freeze.under(1))
}

func offloaded(t *testing.T, f *fabric) {
	for _, n := range f.Agents() {
		other := f.addOther(t, n)
		awaitSource(t, other, public, nodeAddresses(t, n))
		c, err := dial(other, "tcp", public[0], portDownload, time.Minute)
		must(t, err)
		defer c.Close()
		operator.Await(t, time.Minute, n, "an offloaded connection", func(st status.Status) error {
			switch o := st.FlowOffload; {
			case o != nil && strings.Contains(o.Inactive, "the kernel has no flowtable"):
				sandbox.SkipFeature(t, "flowtable")
			case o == nil || o.Connections == nil || *o.Connections == 0:
				return fmt.Errorf("%+v", o)
			default:
				t.Log("the connections are offloaded")
			}
			return nil
		})
	}
	f.startLoad(t, 1).check(t, "n1", "n2", "n3")
	for _, n := range f.Agents() {
		if out := sh(t, n, "conntrack -L -d %s; conntrack -L -f ipv6 -d %s", partner[0], partner[1]); !strings.Contains(out, "ESTABLISHED") || strings.Contains(out, "OFFLOAD") {
			t.Errorf("the steered connections of %s must be tracked, and not offloaded:\n%s", n, out)
		}
	}
}
