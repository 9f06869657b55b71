package speaker

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc"
)

// Bounds of a gathered message.
const (
	gatherPaths = 1024
	gatherFor   = time.Millisecond
	// A message of floodPaths or more is taken for part of a large table, and the next one gathers for longer.
	floodPaths = 16
	floodFor   = 10 * time.Millisecond
	// packWindow is how many earlier events an event may be packed into: a soft reset mixes routes and withdrawals.
	packWindow = 4
)

// gathered makes one message of many table events of the agent's watch, and leaves out of
// their paths what the agent does not look at. GoBGP sends an event for each UPDATE, with
// every attribute; with a hundred thousand routes that is most of what their way to the
// kernel costs. Others' watches see what GoBGP sends.
type gathered struct {
	grpc.ServerStream
	packed bool // child.PackedKey
	seed   maphash.Seed

	mu       sync.Mutex // guards what follows, and keeps sends one after the other
	batch    []*api.Path
	events   [][]*api.Path   // the parts of batch
	prefixes map[uint64]bool // hashes of those in batch; a collision only ends it early
	paths    int             // in batch, with the packed ones
	flood    time.Time       // until when a message gathers, if that is later than gatherFor
	timer    *time.Timer
	err      error // of a send that nobody waited for; the next one returns it
}

func gather(ss grpc.ServerStream) *gathered {
	g := &gathered{ServerStream: ss, seed: maphash.MakeSeed(), prefixes: map[uint64]bool{}}
	g.timer = time.AfterFunc(time.Hour, g.flushLate)
	g.timer.Stop()
	return g
}

// SendMsg sends m, or keeps its paths for at most floodFor. Events of one prefix stay in order, and
// none passes a peer event or an End-of-RIB.
func (g *gathered) SendMsg(m any) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil {
		return g.err
	}
	ev, _ := m.(*api.WatchEventResponse)
	paths := ev.GetTable().GetPaths()
	if ev.GetTable() != nil && len(paths) == 0 {
		// GoBGP sends one for each path that changes no best path (v3.37.0, server.notifyBestWatcher): a route that
		// a soft reset leaves as it is, a refused one, a worse one.
		return nil
	}
	if len(paths) == 0 || paths[0].Nlri == nil { // a peer event, or an End-of-RIB marker
		if err := g.flush(); err != nil {
			return err
		}
		return g.ServerStream.SendMsg(m)
	}
	// A message has one event of a prefix: packing reorders them, and the reader takes a run of paths of one prefix
	// for the whole set.
	if slices.ContainsFunc(paths, func(p *api.Path) bool { return g.prefixes[g.hash(p)] }) {
		if err := g.flush(); err != nil {
			return err
		}
	}
	g.add(paths)
	if g.paths >= gatherPaths {
		return g.flush()
	}
	return nil
}

func (g *gathered) hash(p *api.Path) uint64 { return maphash.Bytes(g.seed, p.Nlri.GetValue()) }

// add puts an event into the batch. It is called with mu held.
func (g *gathered) add(paths []*api.Path) {
	if len(g.batch) == 0 {
		g.timer.Reset(max(gatherFor, time.Until(g.flood)))
	}
	if g.paths += len(paths); g.paths < gatherPaths { // else it is the last one
		for _, p := range paths {
			g.prefixes[g.hash(p)] = true
		}
	}
	for _, earlier := range g.events[max(0, len(g.events)-packWindow):] {
		if g.packed && pack(earlier, paths) {
			return
		}
	}
	for _, p := range paths {
		g.batch = append(g.batch, slim(p))
	}
	g.events = append(g.events, g.batch[len(g.batch)-len(paths):])
}

// close sends what is left, when the watch is over.
func (g *gathered) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer.Stop()
	_ = g.flush() // nobody reads any more
}

func (g *gathered) flushLate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = g.flush()
}

// flush is called with mu held.
func (g *gathered) flush() error {
	if len(g.batch) == 0 {
		return nil
	}
	g.timer.Stop()
	m := &api.WatchEventResponse{Event: &api.WatchEventResponse_Table{Table: &api.WatchEventResponse_TableEvent{Paths: g.batch}}}
	if g.paths >= floodPaths {
		g.flood = time.Now().Add(floodFor)
	}
	g.batch, g.events, g.paths = nil, nil, 0
	clear(g.prefixes)
	return g.ServerStream.SendMsg(m)
}

func sameNLRI(a, b *api.Path) bool {
	return a.Nlri != nil && b.Nlri != nil && bytes.Equal(a.Nlri.Value, b.Nlri.Value) && a.Nlri.TypeUrl == b.Nlri.TypeUrl
}

// slim keeps what bgp/gobgp decodes of a path (rib.go there).
func slim(p *api.Path) *api.Path {
	out := &api.Path{
		Nlri: p.Nlri, Family: p.Family, NeighborIp: p.NeighborIp,
		IsWithdraw: p.IsWithdraw, IsNexthopInvalid: p.IsNexthopInvalid,
		SourceAsn: p.SourceAsn, SourceId: p.SourceId, // a link-local address does not identify the peer
	}
	for _, attr := range p.Pattrs {
		if strings.HasSuffix(attr.TypeUrl, nextHopType) || strings.HasSuffix(attr.TypeUrl, mpReachType) {
			out.Pattrs = append(out.Pattrs, attr)
		}
	}
	return out
}
