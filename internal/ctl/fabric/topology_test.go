package fabric

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/status"
)

// serveState serves the page from a State that is filled directly, because hundreds of streams are not under test.
func serveState(t *testing.T, w *world) (*State, string) {
	t.Helper()
	server, url := serve(t, w)
	state := NewState(server.rack)
	var nodes []fleet.Node
	for _, name := range w.Nodes {
		meta := metav1.ObjectMeta{Name: name}
		w.Meta(&meta)
		nodes = append(nodes, fleet.Node{ObjectMeta: &meta})
	}
	state.setNodes(nodes, nil)
	for name, o := range w.outlines {
		state.setOutline(name, o)
	}
	server.mu.Lock()
	server.state = state
	server.mu.Unlock()
	var tasks sync.WaitGroup
	tasks.Go(func() { server.broadcast(t.Context(), state) })
	t.Cleanup(tasks.Wait)
	return state, url
}

func (w *world) address(node string) netip.Addr { return netip.MustParseAddr(w.Addresses[node][0]) }

// useMesh replaces the routers with a full mesh.
func (w *world) useMesh() {
	for _, o := range w.outlines {
		clear(o.Peers)
		o.Nodes = len(w.Nodes) - 1
	}
}

// useReflectors replaces the routers with two route reflectors, the first and the last node.
func (w *world) useReflectors() {
	reflects := func(name string) bool { return name == w.Nodes[0] || name == w.Nodes[len(w.Nodes)-1] }
	for name, o := range w.outlines {
		clear(o.Peers)
		for _, peer := range w.Nodes {
			if peer != name && (reflects(name) || reflects(peer)) {
				o.Peers[w.address(peer)] = status.Neighbor{ASN: 64512, Resource: "reflectors", State: established}
			}
		}
	}
	meta := w.Meta
	w.Meta = func(m *metav1.ObjectMeta) {
		if meta(m); reflects(m.Name) {
			m.Annotations[watch.AnnotationRouteReflectorClusterID] = "244.0.0.1"
		}
	}
}

// withRouters returns a design that keeps the sessions with the routers.
func withRouters(design func(*world)) func(*world) {
	return func(w *world) {
		routers := map[string]map[netip.Addr]status.Neighbor{}
		for name, o := range w.outlines {
			routers[name] = maps.Clone(o.Peers)
		}
		design(w)
		for name, o := range w.outlines {
			maps.Copy(o.Peers, routers[name])
		}
	}
}

// isolate drops all sessions of a node, at both ends.
func (w *world) isolate(state *State, node, why string) {
	for name, old := range w.outlines {
		o := *old
		o.Peers = maps.Clone(o.Peers)
		for _, peer := range w.Nodes {
			if o.Nodes > 0 && peer != name && (name == node || peer == node) {
				o.Peers[w.address(peer)] = status.Neighbor{Resource: status.Mesh}
				o.Nodes--
			}
		}
		for a := range o.Peers {
			if name == node || a == w.address(node) {
				dropSession(a.String(), why)(&o)
			}
		}
		state.setOutline(name, &o)
	}
}

// wiresAttached is true if each line starts at a box, and no two boxes overlap.
const wiresAttached = `(() => {
	const origin = document.querySelector('#wires').getBoundingClientRect();
	const boxes = [...document.querySelectorAll('[data-item], .uplink')].map((e) => e.getBoundingClientRect());
	const overlap = (a, b) => a !== b && a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
	return !boxes.some((a) => boxes.some((b) => overlap(a, b))) && [...document.querySelectorAll('.wire')].every((w) => {
		const p = w.getPointAtLength(0), x = p.x + origin.left, y = p.y + origin.top;
		return boxes.some((b) => x > b.left - 2 && x < b.right + 2 && Math.min(Math.abs(y - b.bottom), Math.abs(y - b.top), Math.abs(x - b.right)) < 2);
	});
})()`

// TestTopologies_Slow checks each peering design, small and large, healthy and with one isolated node.
func TestTopologies_Slow(t *testing.T) {
	const why = "hold timer expired <b>x</b>" // markup must stay text
	b := open(t)
	tor := func(*world) {}
	for _, c := range []struct {
		name                     string
		racks, each              int
		design                   func(*world)
		scheme, sessions, broken string
		hubs, wires, down        int
	}{
		{"tor-4", 2, 2, tor, "dark", "8 of 8", "6 of 8", 4, 8, 2},
		{"mesh-4", 1, 4, (*world).useMesh, "light", "6 of 6", "3 of 6", 0, 6, 3},
		{"reflectors-4", 2, 2, (*world).useReflectors, "light", "5 of 5", "3 of 5", 2, 5, 2},
		{"reflectors-12", 3, 4, (*world).useReflectors, "dark", "21 of 21", "19 of 21", 2, 27, 2},
		{"tor-and-mesh-4", 2, 2, withRouters((*world).useMesh), "dark", "14 of 14", "9 of 14", 4, 14, 5},
		{"tor-and-reflectors-30", 1, 30, withRouters((*world).useReflectors), "light", "117 of 117", "113 of 117", 4, 11, 4},
		{"tor-60", 3, 20, tor, "light", "120 of 120", "118 of 120", 6, 6, 2},
		{"tor-400", 16, 25, tor, "light", "800 of 800", "798 of 800", 32, 32, 2},
		{"mesh-400", 2, 200, (*world).useMesh, "light", "79,800 of 79,800", "79,401 of 79,800", 1, 4, 1},
		{"reflectors-400", 16, 25, (*world).useReflectors, "dark", "797 of 797", "795 of 797", 2, 65, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			parent := b.t
			b.t = t
			defer func() { b.t = parent }()
			count := func(selector string, want int) {
				t.Helper()
				if got := eval[int](b, fmt.Sprintf("document.querySelectorAll(%q).length", selector)); got != want {
					t.Errorf("%d elements match %s, want %d", got, selector, want)
				}
			}
			w := newWorld(c.racks, c.each)
			c.design(w)
			state, url := serveState(t, w)
			b.window(1440, 900, c.scheme)
			b.do("Page.navigate", map[string]any{"url": url}, nil)
			b.await(fmt.Sprintf("document.querySelector('#summary')?.textContent.includes(' %s sessions up')", c.sessions))
			count(".node.s0", len(w.Nodes))
			count(".hub, .reflector", c.hubs)
			count(".wire.up", c.wires)
			if c.name == "tor-400" {
				b.picture(c.name + "-healthy")
			}

			w.isolate(state, "n2", why)
			b.await(fmt.Sprintf("document.querySelector('#n-n2.s4') && document.querySelectorAll('.wire.down').length === %d", c.down))
			b.await(wiresAttached)
			count(".node:not(.s0)", 1) // its peers are not marked
			count(".mark.down", c.down)
			for _, part := range []string{"#troubles", "#picture"} {
				if text := eval[string](b, fmt.Sprintf("document.querySelector(%q).innerText", part)); !strings.Contains(text, why) {
					t.Errorf("%s lacks the reason: %q", part, text)
				}
			}
			b.picture(c.name)
			state.setOutline("n2", w.outlines["n2"]) // its last report is stale
			state.setUnreachable("n2", errors.New("the node has no agent pod"))
			b.await(fmt.Sprintf("document.querySelector('#n-n2.s6') && document.querySelector('#summary').textContent.includes(' %s sessions up')", c.broken))
			b.window(900, 700, c.scheme)
			b.await("innerWidth === 900 && document.documentElement.scrollWidth <= 900 && " + wiresAttached)
			if messages := b.console(); len(messages) > 0 {
				t.Errorf("the page's console: %v", messages)
			}
			b.do("Page.navigate", map[string]any{"url": "about:blank"}, nil) // before the server stops
			b.await("!document.querySelector('#picture')")
		})
	}
}
