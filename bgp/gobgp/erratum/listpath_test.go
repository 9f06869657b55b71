package erratum

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// liveHeap returns the bytes in use, after a garbage collection.
func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestListPathMemory measures the heap while a client has read only the first prefix of a table.
func TestListPathMemory(t *testing.T) {
	const routes = 10_000
	plainAndCorrected(t, func(l *routeLab) {
		p := l.peer(65001)
		var table []*bgp.IPAddrPrefix
		for i := range routes {
			table = append(table, bgp.NewIPAddrPrefix(24, fmt.Sprintf("20.%d.%d.0", i>>8, i&0xff)))
		}
		for part := range slices.Chunk(table, 500) {
			p.send(bgp.NewBGPUpdateMessage(nil, attributes{bgp.NewPathAttributeOrigin(0), p.ownPath(), bgp.NewPathAttributeNextHop("192.0.2.2")}, part))
		}
		l.settle()
		before := liveHeap()
		s, err := l.client.ListPath(l.t.Context(), &api.ListPathRequest{TableType: api.TableType_GLOBAL, Family: unicast[0]})
		l.check(err)
		_, err = s.Recv()
		l.check(err)
		each := (liveHeap() - before) / routes
		l.t.Logf("%d bytes for each route", each)
		if small := each < 700; small != l.corrected {
			l.t.Error("want less than 700 with the correction, and more without it")
		}
		if got := 1 + len(receiveAll(l, s, nil)); got != routes+l.markers {
			l.t.Errorf("%d prefixes, want %d", got, routes+l.markers)
		}
	})
}
