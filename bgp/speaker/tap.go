package speaker

import (
	"cmp"
	"net"
	"net/netip"
	"reflect"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
)

// This file uses unexported names of GoBGP (v3.37.0, pkg/server/server.go:
// BgpServer.watcherMap, watcher.filters, and the watchEvent types). The public WatchEvent API passes each path through
// three goroutines and encodes all its attributes, which takes as long as the routing itself. Reflection checks names
// and types; no memory layout is assumed. TestRandomFeedMatchesWatchEvent compares the events of both.

// bestPath holds the fields of a path that the agent reads (bgp/gobgp/rib.go), except the prefix.
type bestPath struct {
	source
	withdrawn, nextHopInvalid bool
	nextHop, mpNextHop        netip.Addr // from NEXT_HOP and MP_REACH_NLRI; zero if the attribute is missing
}

// source identifies the peer that advertised a path. addr is zero for a path that was added through the API.
type source struct {
	asn      uint32
	id, addr netip.Addr
}

// tap makes the server pass its events to f, synchronously in the server goroutine. It must be called before Serve.
func tap(srv *server.BgpServer, f *feed) {
	r := &eventReader{to: f}
	watchers := unexported(reflect.ValueOf(srv), "watcherMap")
	for kind, read := range map[string]func(reflect.Value){"bestpath": r.best, "peerstate": r.peer, "eor": r.eor} {
		// The filter reads the event and returns false, so the watcher needs no queue (BgpServer.notifyWatcher).
		key := reflect.ValueOf(kind).Convert(watchers.Type().Key())
		list := reflect.MakeSlice(watchers.Type().Elem(), 0, 1)
		watcher := reflect.New(list.Type().Elem().Elem())
		filters := unexported(watcher, "filters")
		refuse := []reflect.Value{reflect.ValueOf(false)}
		filters.Set(reflect.MakeMap(filters.Type()))
		filters.SetMapIndex(key, reflect.MakeFunc(filters.Type().Elem(), func(args []reflect.Value) []reflect.Value {
			read(args[0].Elem().Elem())
			return refuse
		}))
		watchers.SetMapIndex(key, reflect.Append(list, watcher))
	}
}

// unexported returns a settable Value for an unexported field of the struct that v points to.
func unexported(v reflect.Value, name string) reflect.Value {
	f := v.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// eventReader decodes GoBGP's internal events. Only the server goroutine uses it.
type eventReader struct {
	to    *feed
	paths []bestPath

	// These cache the reflection lookups that are needed for every path.
	pathList, multiPathList     field         // fields of watchEventBestPath
	withdrawn, nextHopInvalid   field         // fields of table.Path
	getSource                   reflect.Value // method of table.Path
	peerAS, peerID, peerAddress field         // fields of table.PeerInfo
}

// field caches the index of a struct field. A lookup by name for every path would cost more than reading the path.
type field []int

func (f *field) of(v reflect.Value, name string) reflect.Value {
	if *f == nil {
		found, ok := v.Type().FieldByName(name)
		if !ok {
			panic("GoBGP's " + v.Type().String() + " has no field " + name)
		}
		*f = found.Index
	}
	return v.FieldByIndex(*f)
}

// tablePath lists the methods of *table.Path whose types can be named outside GoBGP.
type tablePath interface {
	GetNlri() bgp.AddrPrefixInterface
	GetPathAttrs() []bgp.PathAttributeInterface
}

// best reads a watchEventBestPath. GoBGP also emits one, with empty lists, for an update that changes no best path.
func (r *eventReader) best(ev reflect.Value) {
	sets := r.multiPathList.of(ev, "MultiPathList")
	for i := range sets.Len() {
		r.set(sets.Index(i))
	}
	if sets.Len() == 0 {
		paths := r.pathList.of(ev, "PathList")
		for i := range paths.Len() {
			r.set(paths.Slice(i, i+1))
		}
	}
}

// set passes the best paths of one prefix to the feed. It ignores families other than IPv4 and IPv6 unicast.
func (r *eventReader) set(paths reflect.Value) {
	if paths.Len() == 0 {
		return
	}
	var prefix netip.Prefix
	switch n := paths.Index(0).Interface().(tablePath).GetNlri().(type) {
	case *bgp.IPAddrPrefix:
		prefix = netip.PrefixFrom(addrOf(n.Prefix), int(n.Length))
	case *bgp.IPv6AddrPrefix:
		a, _ := netip.AddrFromSlice(n.Prefix.To16())
		prefix = netip.PrefixFrom(a, int(n.Length))
	}
	if !prefix.IsValid() {
		return
	}
	r.paths = r.paths[:0]
	for i := range paths.Len() {
		r.paths = append(r.paths, r.path(paths.Index(i)))
	}
	r.to.routes(prefix.Masked(), r.paths)
}

// path reads a *table.Path.
func (r *eventReader) path(v reflect.Value) bestPath {
	if !r.getSource.IsValid() {
		m, _ := v.Type().MethodByName("GetSource")
		r.getSource = m.Func
	}
	p := bestPath{
		source:         r.source(r.getSource.Call([]reflect.Value{v})[0]),
		withdrawn:      r.withdrawn.of(v.Elem(), "IsWithdraw").Bool(),
		nextHopInvalid: r.nextHopInvalid.of(v.Elem(), "IsNexthopInvalid").Bool(),
	}
	if p.withdrawn {
		return p
	}
	for _, attr := range v.Interface().(tablePath).GetPathAttrs() {
		switch a := attr.(type) {
		case *bgp.PathAttributeNextHop:
			p.nextHop = addrOf(a.Value)
		case *bgp.PathAttributeMpReachNLRI:
			p.mpNextHop = cmp.Or(addrOf(a.Nexthop), netip.IPv6Unspecified()) // even an empty next hop overrides NEXT_HOP
		}
	}
	return p
}

// source reads a *table.PeerInfo.
func (r *eventReader) source(v reflect.Value) source {
	if v.IsNil() {
		return source{}
	}
	v = v.Elem()
	return source{
		asn:  uint32(r.peerAS.of(v, "AS").Uint()),
		id:   addrOf(r.peerID.of(v, "ID").Bytes()),
		addr: addrOf(r.peerAddress.of(v, "Address").Bytes()),
	}
}

// eor reads a watchEventEor.
func (r *eventReader) eor(ev reflect.Value) {
	family := apiutil.ToApiFamily(bgp.RouteFamilyToAfiSafi(ev.FieldByName("Family").Interface().(bgp.RouteFamily)))
	r.to.event(tableEvent([]*api.Path{r.source(ev.FieldByName("PeerInfo")).path(family)}))
}

// peer reads a watchEventPeer.
func (r *eventReader) peer(ev reflect.Value) {
	number := func(name string) uint32 {
		return uint32(ev.FieldByName(name).Convert(reflect.TypeFor[uint32]()).Uint())
	}
	addr := func(name string) string { return net.IP(ev.FieldByName(name).Bytes()).String() }
	r.to.event(peerEvent(api.WatchEventResponse_PeerEvent_Type(number("Type")), &api.Peer{
		Conf: &api.PeerConf{NeighborAddress: addr("PeerAddress"), PeerAsn: number("PeerAS"), LocalAsn: number("LocalAS")},
		State: &api.PeerState{
			NeighborAddress: addr("PeerAddress"), PeerAsn: number("PeerAS"), LocalAsn: number("LocalAS"), RouterId: addr("PeerID"),
			SessionState: api.PeerState_SessionState(number("State") + 1), // the API's enum is offset by UNKNOWN
			AdminState:   api.PeerState_AdminState(number("AdminState")),
		},
	}))
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
