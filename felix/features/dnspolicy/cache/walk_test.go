package cache

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// walk keeps a plain list of answers beside a node.
type walk struct {
	*node
	rand    *rand.Rand
	answers map[answer]time.Time // the expiry
}

type answer struct {
	link string // empty for the host
	addr netip.Addr
	name domain.Names
}

const walkTargets = 3

func pick[T any](w *walk, of ...T) T { return of[w.rand.IntN(len(of))] }

// TestRandomWalk compares the expanded rules with the rules that have names, under random changes and restarts.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	w := &walk{newNode(t, DefaultLimits), rand.New(rand.NewPCG(seed, 0)), map[answer]time.Time{}}
	byName := 0
	for range 5000 {
		w.step()
		w.sync()
		byName += w.compare()
		w.compareExpired()
	}
	if byName < 100 {
		t.Errorf("only %d packets were allowed by a name", byName)
	}
}

func (w *walk) rule() model.Rule {
	r := allow(pick(w, "a.test", "*.test", "b.test"), pick(w, "a.test", "c.example.org"))
	switch w.rand.IntN(8) {
	case 0:
		r.Source.Nets = []netip.Prefix{netip.PrefixFrom(podAddr(0), 30)}
	case 1:
		r.Source.NotNets = []netip.Prefix{netip.PrefixFrom(podAddr(0), 30)}
	case 2:
		r.Destination = model.EntityRule{Selector: "has(names)"}
	case 4:
		r.Protocol = model.ProtocolTCP
	case 3:
		r = model.Rule{Action: model.RuleDeny, Destination: model.EntityRule{Nets: []netip.Prefix{netip.PrefixFrom(target(0), 32)}}}
	}
	return r
}

func (w *walk) step() {
	pod, app, name := w.rand.IntN(4), pick(w, "x", "y"), pick(w, "p", "q", "r")
	link, host := fmt.Sprint("cali", pod), model.PolicyEndpointID{Kind: model.EndpointHost, Name: "host"}
	forget := func() { maps.DeleteFunc(w.answers, func(a answer, _ time.Time) bool { return a.link == link }) }
	switch w.rand.IntN(24) {
	case 0, 1:
		w.setPolicy(name, pick(w, "", "app == '"+app+"'"), pick(w, true, false), w.rule(), w.rule())
	case 2:
		w.engine.RemovePolicy(model.PolicyID{Kind: model.PolicyGlobal, Name: name})
	case 3, 4:
		addr := 2*pod + pick(w, 0, 0, 0, 1)
		if old := w.symbolic.Endpoints[link].Addresses; old != nil && old[0] != podAddr(addr) {
			forget()
		}
		w.setPod(pod, addr, app)
	case 5:
		w.engine.RemoveEndpoint(model.PolicyEndpointID{Name: fmt.Sprint(pod)})
		forget()
	case 6:
		w.must(w.engine.SetEndpoint(model.PolicyEndpoint{ID: host, Interface: pick(w, "eth0", ""), Labels: map[string]string{"app": app}}))
	case 7:
		w.must(w.engine.SetNetworkSet(model.NetworkSet{ID: model.NetworkSetID{Name: app}, Labels: map[string]string{pick(w, "names", "other"): ""}, Domains: []string{pick(w, "a.test", "b.test")}}))
	case 8:
		w.advance(20 * time.Second)
		w.sweep()
		maps.DeleteFunc(w.answers, func(_ answer, expires time.Time) bool { return !expires.After(w.now) })
	case 9:
		w.crash()
	default:
		w.answer(pick(w, link, link, ""))
	}
}

func (w *walk) client(link string) *Client {
	if link == "" {
		return w.Host()
	}
	return w.clients[link]
}

func (w *walk) answer(link string) {
	if c := w.client(link); c != nil && c.Watched {
		a := answer{link, address(pick(w, true, false), 2, w.rand.IntN(walkTargets)), pick[domain.Names](w, "a.test", "b.test", "d.example.org c.example.org", "e.example.org")}
		w.Learn(c, a.name, a.addr, time.Minute, w.now)
		w.answers[a] = w.now.Add(time.Minute)
	}
}

// crash restarts the node. No verdict may change. Without a snapshot, the answers that no rule matches may be lost.
func (w *walk) crash() {
	graceful := pick(w, true, false)
	if graceful {
		w.stored = w.Snapshot()
	}
	w.restart()
	w.compare()
	for a := range w.answers {
		if w.answers[a] = w.now.Add(time.Minute); !graceful && w.client(a.link).find(a.addr, a.name) == nil {
			delete(w.answers, a)
		}
	}
}

// compare returns the number of packets that only a name allows.
func (w *walk) compare() (byName int) {
	sources := map[netip.Addr]string{}
	for a := range hostAddrs {
		sources[a] = ""
	}
	for link, ep := range w.symbolic.Endpoints {
		for _, a := range ep.Addresses {
			sources[a] = link
		}
	}
	for src, link := range sources {
		for i := range walkTargets {
			p := trace.Packet{Src: src, Dst: address(src.Is6(), 2, i), In: link, Out: "eth0"}
			got, without := trace.Allowed(w.kernel, p), trace.Allowed(w.symbolic, p)
			for a := range w.answers {
				if a.link == link && a.addr == p.Dst {
					p.Names += " " + a.name
				}
			}
			if want := trace.Allowed(w.symbolic, p); got != want {
				w.t.Fatalf("%s with the names %q: allowed is %v", p, p.Names, got)
			} else if want != without {
				byName++
			}
		}
	}
	return byName
}

// compareExpired checks that the sets for one-way connections have exactly the expired addresses of their names.
func (w *walk) compareExpired() {
	for key, s := range w.expiredSets {
		want := map[policy.Member]struct{}{}
		for _, c := range w.clients {
			for _, r := range c.Resolutions() {
				l := c.lists[key.names]
				if r.Expired && l != nil && l.names.Match(r.Chain) != "" && familyIndex(r.Addr) == key.family {
					want[policy.Member{Prefix: netip.PrefixFrom(r.Addr, r.Addr.BitLen())}] = struct{}{}
				}
			}
		}
		if got := w.kernel.Sets[s.ID]; !maps.Equal(got, want) {
			w.t.Fatalf("%s: got %v, want %v", s.Origin, got, want)
		}
	}
}
