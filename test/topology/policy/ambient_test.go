package policy

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// ambientProbes translates the host's connections to a pod as istio-cni does in ambient mode. The kubelet's probes
// must pass a default deny with that source, and the pod's replies the source check.
func ambientProbes(t *testing.T, f *fabric) {
	f.put(t, denyAll("shop"))
	for tool, source := range map[string]string{"iptables": "169.254.7.127", "ip6tables": "fd16:9254:7127:1337:ffff:ffff:ffff:ffff"} {
		target := f.target.Address(tool == "ip6tables")
		rule := func(verb string) {
			_, err := f.n1.Exec(scenario.Context(t, time.Minute), tool, "-t", "nat", verb, "POSTROUTING", "-d", target.String(), "-p", "tcp",
				"-m", "owner", "--socket-exists", "-j", "SNAT", "--to-source", source)
			if err != nil {
				t.Fatal(err)
			}
		}
		rule("-I")
		if got, err := sourceSeen(f.n1, f.target, target); err != nil || got != source {
			t.Errorf("the probe of %s has the source %q, want %s: %v", target, got, source, err)
		}
		rule("-D")
	}
	f.put(t)
}

// sourceSeen connects a host to a pod's address, and returns the source address that the pod sees.
func sourceSeen(from *lab.Node, to *lab.Pod, address netip.Addr) (string, error) {
	var listener *net.TCPListener
	err := to.Do(func() (err error) {
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(address, 0)))
		return err
	})
	if err != nil {
		return "", err
	}
	defer listener.Close()
	timeout := lab.Slow(time.Minute)
	var client net.Conn
	err = from.Do(func() (err error) {
		client, err = net.DialTimeout("tcp", listener.Addr().String(), timeout)
		return err
	})
	if err != nil {
		return "", err
	}
	defer client.Close()
	if err := listener.SetDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	server, err := listener.Accept()
	if err != nil {
		return "", fmt.Errorf("the handshake did not complete: %w", err)
	}
	defer server.Close()
	return server.RemoteAddr().(*net.TCPAddr).IP.String(), nil
}
