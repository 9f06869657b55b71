package nodestatus

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// MaxRoutes is the maximum number of routes per IP family in a status. An API object is limited to 1.5 MB.
const MaxRoutes = 1000

// Facts holds the node's state from which a status is built.
type Facts struct {
	Version string // of the BGP daemon
	Speaker status.Speaker
	Peers   []status.Peer
	// Global has the names of the BGPPeers that apply to all nodes.
	Global map[string]bool
	// Table has the kernel's routes, and Learned the routes received from BGP peers for the same prefixes. Both are
	// needed only for the class Routes.
	Table   []model.TableRoute
	Omitted int // number of routes omitted from Table
	Learned map[netip.Prefix][]model.ReceivedRoute
}

// Fill builds the status for the requested classes. Other sections stay empty.
func (f *Facts) Fill(classes []v3.NodeStatusClass) v3.CalicoNodeStatusStatus {
	var out v3.CalicoNodeStatusStatus
	if slices.Contains(classes, v3.NodeStatusClassAgent) {
		d := f.daemon() // one process for both families
		out.Agent = v3.CalicoNodeAgentStatus{BIRDV4: d, BIRDV6: d}
	}
	if slices.Contains(classes, v3.NodeStatusClassBGP) {
		out.BGP = f.sessions()
	}
	if slices.Contains(classes, v3.NodeStatusClassRoutes) {
		for i := range f.Table {
			to := &out.Routes.RoutesV4
			if f.Table[i].Prefix.Addr().Is6() {
				to = &out.Routes.RoutesV6
			}
			*to = append(*to, f.routes(&f.Table[i])...)
		}
	}
	return out
}

// birdTime formats a time as BIRD does (Calico's node/pkg/status/populators/bird_status.go), but always in UTC.
func birdTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.DateTime)
}

func (f *Facts) daemon() v3.BGPDaemonStatus {
	s := &f.Speaker
	if s.Since.IsZero() {
		return v3.BGPDaemonStatus{State: "NotReady"}
	}
	return v3.BGPDaemonStatus{
		State: "Ready", Version: f.Version, RouterID: s.RouterID.String(), LastBootTime: birdTime(s.Since), LastReconfigurationTime: birdTime(s.Changed),
	}
}

// sessionStates lists the BGP states that the CRD's schema allows.
var sessionStates = []string{"Idle", "Connect", "Active", "OpenSent", "OpenConfirm", "Established"}

func (f *Facts) sessions() v3.CalicoNodeBGPStatus {
	var out v3.CalicoNodeBGPStatus
	for i := range f.Peers {
		p := &f.Peers[i]
		x := v3.CalicoNodePeer{PeerIP: p.Address.String(), Type: "NodePeer", State: p.State, Since: birdTime(p.Since)}
		switch {
		case p.Resource == status.Mesh:
			x.Type = "NodeMesh"
		case f.Global[p.Resource]:
			x.Type = "GlobalPeer"
		}
		if !slices.Contains(sessionStates, p.State) { // held back, or not started yet
			x.State = "Idle"
		}
		up, down, list := &out.NumberEstablishedV4, &out.NumberNotEstablishedV4, &out.PeersV4
		if p.Address.Is6() {
			up, down, list = &out.NumberEstablishedV6, &out.NumberNotEstablishedV6, &out.PeersV6
		}
		if x.State == "Established" {
			*up++
		} else {
			*down++
		}
		*list = append(*list, x)
	}
	return out
}

// routes returns the entries for one prefix: a FIB entry per installed next hop, and a RIB entry per received route
// that is not installed.
func (f *Facts) routes(r *model.TableRoute) (out []v3.CalicoNodeRoute) {
	learned := f.Learned[r.Prefix]
	used := map[netip.Addr]bool{} // peers whose route is in the kernel
	for _, hop := range r.NextHops {
		x := v3.CalicoNodeRoute{Type: "FIB", Destination: r.Prefix.String(), Gateway: "N/A", Interface: hop.Device, LearnedFrom: f.source(r, hop, learned)}
		if hop.Addr.IsValid() {
			x.Gateway = hop.Addr.String()
		}
		if a, err := netip.ParseAddr(x.LearnedFrom.PeerIP); err == nil {
			used[a] = true
		}
		out = append(out, x)
	}
	if r.Type != "" && len(r.NextHops) == 0 {
		out = append(out, v3.CalicoNodeRoute{Type: "FIB", Destination: r.Prefix.String(), Gateway: "N/A", Interface: r.Type, LearnedFrom: f.source(r, model.NextHop{}, nil)})
	}
	for _, l := range learned {
		if used[l.Peer] || r.Owner == model.OwnerBGP && l.Best {
			continue
		}
		x := v3.CalicoNodeRoute{Type: "RIB", Destination: r.Prefix.String(), Gateway: "N/A", LearnedFrom: f.learnedFrom(l.Peer)}
		if l.NextHop.IsValid() {
			x.Gateway = l.NextHop.String()
		}
		out = append(out, x)
	}
	return out
}

// source returns the origin of a route in BIRD's terms. Under Calico, BIRD sees routes of pods and tunnels as Kernel
// and routes of blocks as Static.
func (f *Facts) source(r *model.TableRoute, hop model.NextHop, learned []model.ReceivedRoute) v3.CalicoNodeRouteLearnedFrom {
	switch {
	case r.Owner == model.OwnerBlock || r.Owner == model.OwnerPeer:
		return v3.CalicoNodeRouteLearnedFrom{SourceType: "Static"}
	case r.Connected:
		return v3.CalicoNodeRouteLearnedFrom{SourceType: "Direct"}
	case r.Owner != model.OwnerBGP:
		return v3.CalicoNodeRouteLearnedFrom{SourceType: "Kernel"}
	case len(learned) == 0: // retained until the peer reconnects
		return v3.CalicoNodeRouteLearnedFrom{SourceType: "BGPPeer"}
	}
	// Prefer the received route with this next hop. After recursive resolution none may match; then take a best path.
	best := slices.MaxFunc(learned, func(a, b model.ReceivedRoute) int {
		return cmp.Or(compareBool(a.NextHop == hop.Addr, b.NextHop == hop.Addr), compareBool(a.Best, b.Best))
	})
	return f.learnedFrom(best.Peer)
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (f *Facts) learnedFrom(peer netip.Addr) v3.CalicoNodeRouteLearnedFrom {
	out := v3.CalicoNodeRouteLearnedFrom{SourceType: "BGPPeer", PeerIP: peer.String()}
	if slices.ContainsFunc(f.Peers, func(p status.Peer) bool { return p.Address == peer && p.Resource == status.Mesh }) {
		out.SourceType = "NodeMesh"
	}
	return out
}
