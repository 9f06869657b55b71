package nodestatus

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

var (
	mesh, tor, tor2 = netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.250"), netip.MustParseAddr("192.0.2.251")
	mesh6           = netip.MustParseAddr("2001:db8::2")
	began           = time.Date(2026, 3, 4, 5, 6, 7, 0, time.FixedZone("east", 3600))
)

func facts() *Facts {
	via := func(s string, o model.Owner, hops ...model.NextHop) model.TableRoute {
		return model.TableRoute{Prefix: netip.MustParsePrefix(s), Type: "unicast", Owner: o, NextHops: hops}
	}
	connected := via("192.0.2.0/24", 0, model.NextHop{Device: "eth0"})
	connected.Connected = true
	return &Facts{
		Version: "v1+gobgpv3",
		Speaker: status.Speaker{Since: began, Changed: began.Add(time.Hour), RouterID: netip.MustParseAddr("192.0.2.1")},
		Peers: []status.Peer{
			{Address: mesh, Resource: status.Mesh, State: "Established", Since: began},
			{Address: tor, Resource: "tor", State: "Active"},
			{Address: tor2, Resource: "rack1", State: "HeldBack"},
			{Address: mesh6, Resource: status.Mesh, State: "Established"},
		},
		Global: map[string]bool{"tor": true, "rack1": false},
		Table: []model.TableRoute{
			via("0.0.0.0/0", 0, model.NextHop{Addr: tor, Device: "eth0"}),
			connected,
			via("10.244.0.0/26", model.OwnerBGP, model.NextHop{Addr: mesh, Device: "eth0"}),
			via("10.244.1.0/26", model.OwnerBGP, model.NextHop{Addr: tor, Device: "eth0"}, model.NextHop{Addr: tor2, Device: "eth1"}),
			{Prefix: netip.MustParsePrefix("10.244.2.0/26"), Type: "blackhole", Owner: model.OwnerBlock},
			via("10.244.2.1/32", model.OwnerWorkload, model.NextHop{Device: "cali1"}),
			{Prefix: netip.MustParsePrefix("10.244.3.0/26")}, // desired, but not in the kernel
			via("10.244.4.0/26", model.OwnerBGP, model.NextHop{Addr: mesh, Device: "tunl0"}),
			via("fd00::/122", model.OwnerBGP, model.NextHop{Addr: mesh6, Device: "eth0"}),
		},
		Learned: map[netip.Prefix][]model.ReceivedRoute{
			netip.MustParsePrefix("10.244.0.0/26"): {{Peer: mesh, NextHop: mesh, Best: true}, {Peer: tor, NextHop: tor}},
			netip.MustParsePrefix("10.244.1.0/26"): {{Peer: tor, NextHop: tor, Best: true}, {Peer: tor2, NextHop: tor2, Best: true}},
			netip.MustParsePrefix("10.244.3.0/26"): {{Peer: tor, NextHop: netip.MustParseAddr("198.51.100.1"), Best: true}},
			netip.MustParsePrefix("fd00::/122"):    {{Peer: mesh6, NextHop: mesh6, Best: true}},
		},
	}
}

// TestFill checks each kind of route and session against the values in Calico's documentation.
func TestFill(t *testing.T) {
	s := facts().Fill([]v3.NodeStatusClass{"Agent", "BGP", "Routes"})
	want := v3.BGPDaemonStatus{State: "Ready", Version: "v1+gobgpv3", RouterID: "192.0.2.1", LastBootTime: "2026-03-04 04:06:07", LastReconfigurationTime: "2026-03-04 05:06:07"}
	if s.Agent.BIRDV4 != want || s.Agent.BIRDV6 != want {
		t.Errorf("%+v", s.Agent)
	}
	if b := s.BGP; b.NumberEstablishedV4 != 1 || b.NumberNotEstablishedV4 != 2 || b.NumberEstablishedV6 != 1 || b.NumberNotEstablishedV6 != 0 || !slices.Equal(b.PeersV4, []v3.CalicoNodePeer{
		{PeerIP: "192.0.2.2", Type: "NodeMesh", State: "Established", Since: "2026-03-04 04:06:07"},
		{PeerIP: "192.0.2.250", Type: "GlobalPeer", State: "Active"},
		{PeerIP: "192.0.2.251", Type: "NodePeer", State: "Idle"},
	}) || !slices.Equal(b.PeersV6, []v3.CalicoNodePeer{{PeerIP: "2001:db8::2", Type: "NodeMesh", State: "Established"}}) {
		t.Errorf("%+v", b)
	}
	var got []string
	for _, r := range slices.Concat(s.Routes.RoutesV4, s.Routes.RoutesV6) {
		got = append(got, strings.TrimSpace(fmt.Sprintln(r.Type, r.Destination, r.Gateway, r.Interface, r.LearnedFrom.SourceType, r.LearnedFrom.PeerIP)))
	}
	wanted := []string{
		"FIB 0.0.0.0/0 192.0.2.250 eth0 Kernel",
		"FIB 192.0.2.0/24 N/A eth0 Direct",
		"FIB 10.244.0.0/26 192.0.2.2 eth0 NodeMesh 192.0.2.2",
		"RIB 10.244.0.0/26 192.0.2.250  BGPPeer 192.0.2.250",
		"FIB 10.244.1.0/26 192.0.2.250 eth0 BGPPeer 192.0.2.250",
		"FIB 10.244.1.0/26 192.0.2.251 eth1 BGPPeer 192.0.2.251",
		"FIB 10.244.2.0/26 N/A blackhole Static",
		"FIB 10.244.2.1/32 N/A cali1 Kernel",
		"RIB 10.244.3.0/26 198.51.100.1  BGPPeer 192.0.2.250",
		"FIB 10.244.4.0/26 192.0.2.2 tunl0 BGPPeer", // retained after a speaker crash, not yet received again
		"FIB fd00::/122 2001:db8::2 eth0 NodeMesh 2001:db8::2",
	}
	if !slices.Equal(got, wanted) {
		t.Errorf("routes\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(wanted, "\n"))
	}
}

// TestFillClasses checks that unrequested classes stay empty, and that the daemon is NotReady without a speaker.
func TestFillClasses(t *testing.T) {
	f := facts()
	if s := f.Fill([]v3.NodeStatusClass{"Agent"}); s.Agent.BIRDV4.State != "Ready" || len(s.BGP.PeersV4)+len(s.Routes.RoutesV4) > 0 {
		t.Errorf("%+v", s)
	}
	f.Speaker = status.Speaker{}
	if s := f.Fill([]v3.NodeStatusClass{"Agent"}); s.Agent.BIRDV4 != (v3.BGPDaemonStatus{State: "NotReady"}) {
		t.Errorf("%+v", s)
	}
}
