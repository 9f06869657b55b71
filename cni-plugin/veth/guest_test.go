package veth

import (
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestGuest rebuilds a pod as KubeVirt's bridge binding does. A namespace plays the guest, and a bridge the dummy link.
func TestGuest(t *testing.T) {
	w := newWirer(t)
	pod, guest := sandbox.Pod(t), sandbox.Pod(t)
	s := spec(t, "guest", pod)
	remove(t, w, s)
	first := wire(t, w, s)
	// KubeVirt's DHCP server takes the gateway from the link's first route.
	if routes := sandbox.In(t, pod, "ip", "route"); !strings.HasPrefix(routes, "default via 169.254.1.1") {
		t.Errorf("routes:\n%s", routes)
	}
	if routes := sandbox.Run(t, "ip", "route", "show", "default"); routes != "" {
		sandbox.Run(t, "ip", "route", "del", "default")
		defer sandbox.Run(t, "sh", "-c", "ip route add "+routes)
	}
	if err := w.RouteGateway(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = w.UnrouteGateway() }()
	for _, a := range s.Addresses { // the host learns the pod's hardware address
		sandbox.Run(t, "ip", "route", "add", a.String(), "dev", s.HostName)
		sandbox.Run(t, "ping", "-c1", "-W60", a.String())
	}
	sandbox.In(t, pod, "sh", "-ec", `sysctl -qw net.ipv4.conf.all.arp_ignore=1
		ip link add k6t-eth0 up type bridge; ip addr flush dev eth0; ip link set eth0 down
		ip link set eth0 name eth0-nic address 02:00:00:00:00:01 master k6t-eth0 up
		ip link add eth0 address `+first.MAC.String()+` type bridge; ip addr add 10.9.0.5/32 dev eth0
		ip link add tap0 master k6t-eth0 up type veth peer name eth0 netns `+guest)
	sandbox.In(t, guest, "sh", "-ec", `ip link set eth0 address 02:00:00:00:00:02 up
		ip addr add 10.9.0.5/32 dev eth0; ip route add 169.254.1.1 dev eth0; ip route add default via 169.254.1.1
		ip addr add fd00:9::5/128 dev eth0 nodad; ip route add ::/0 via fe80::ecee:eeff:feee:eeee dev eth0`)
	reach := func() {
		t.Helper()
		for _, host := range []string{sandbox.HostIPv4, sandbox.HostIPv6} {
			sandbox.In(t, guest, "ping", "-c1", "-w10", host)
		}
	}
	reach()
	check(t, w, s, first)
	if found, err := w.Mend(s); err != nil || len(found) > 0 {
		t.Errorf("Mend: %v, %v", found, err)
	}
	again := wire(t, w, s)
	if again.Created || !slices.Equal(again.MAC, first.MAC) || !slices.Equal(again.Routes, first.Routes) {
		t.Errorf("a repeated ADD returns %+v, want %+v", again, first)
	}
	reach()
	if pinned := sandbox.Run(t, "ip", "neigh", "show", "dev", s.HostName, "nud", "permanent"); pinned != "" {
		t.Errorf("permanent neighbours:\n%s", pinned)
	}
	if owned, err := w.Owned(); err != nil || owned[s.HostName] != s.Owner {
		t.Errorf("Owned: %v, %v", owned, err)
	}
	sandbox.In(t, pod, "ip", "link", "set", "eth0-nic", "down")
	if found, err := w.Check(s, first.Routes); err != nil || len(found) != 1 {
		t.Errorf("Check of a port that is down: %v, %v", found, err)
	}
}
