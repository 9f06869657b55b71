package egressresolver

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// cluster is a slow model of the documented semantics. It evaluates one packet at a time and keeps no results.
type cluster struct {
	config     Config
	labels     map[string]map[string]string // of the namespaces that exist
	selections map[string]Selection
	pods       map[podKey]*Pod
}

func (c *cluster) matches(s model.Selector, namespace string) bool {
	labels := maps.Clone(c.labels[namespace])
	if labels == nil {
		return false
	}
	labels["projectcalico.org/name"] = namespace
	return s.Matches(labels)
}

// rules returns the rules of a pod. A pod's annotations replace its namespace's, and a policy replaces selectors.
func (c *cluster) rules(p *Pod) []Rule {
	s := c.selections[p.Namespace]
	if own := p.Selection; c.config.Support == model.EgressPerNamespaceOrPod && own.selector+own.namespaceSelector+own.policy != "" {
		s = own
	}
	rules, ok := c.config.Policies[s.policy]
	switch {
	case ok:
		return rules
	case s.policy != "", s.selector == "invalid":
		return []Rule{{To: Everywhere, Gateways: sel("!all()")}}
	case s.namespaceSelector != "":
		return []Rule{{To: Everywhere, Gateways: sel(s.selector), Namespaces: sel(s.namespaceSelector)}}
	case s.selector != "":
		return []Rule{{To: Everywhere, Gateways: sel(s.selector)}}
	}
	return nil
}

func (c *cluster) permitted(p *Pod, r Rule, v6 bool) (out []model.EgressAddress) {
	for _, g := range c.config.Gateways {
		found := r.Namespaces == nil && g.Key.Namespace == p.Namespace || r.Namespaces != nil && c.matches(r.Namespaces, g.Key.Namespace)
		for _, a := range g.Addresses {
			if found && r.Gateways != nil && r.Gateways.Matches(g.Labels) && (g.Clients == nil || c.matches(g.Clients, p.Namespace)) && a.Addr.Is6() == v6 && len(a.Holders) > 0 {
				out = append(out, a)
			}
		}
	}
	return out
}

// sources returns the acceptable results of node.source.
func (c *cluster) sources(p *Pod, to netip.Addr) []string {
	if c.config.Support == "" || c.labels[p.Namespace] == nil {
		return []string{"unknown"}
	}
	best, bits := Rule{}, -1
	for _, r := range c.rules(p) {
		for _, x := range r.To {
			if x.Contains(to) && x.Bits() > bits {
				best, bits = r, x.Bits()
			}
		}
	}
	var all, local []string
	for _, a := range c.permitted(p, best, to.Is6()) {
		if all = append(all, a.Addr.String()); best.PreferLocal && a.Holders[0] == p.Node {
			local = append(local, a.Addr.String())
		}
	}
	switch {
	case best.Gateways == nil:
		return []string{"direct"}
	case len(all) == 0:
		return []string{"blocked"}
	case len(local) > 0:
		return local
	}
	return all
}

func (c *cluster) clients() (out []string) {
	newest := map[netip.Addr]*Pod{}
	for _, p := range c.pods {
		for _, a := range p.Addresses {
			if newest[a] == nil || p.Created.After(newest[a].Created) {
				newest[a] = p
			}
		}
	}
	for a, p := range newest {
		held := map[netip.Addr]bool{}
		for _, r := range c.rules(p) {
			for _, e := range c.permitted(p, r, a.Is6()) {
				if slices.Contains(e.Holders, "n1") && slices.ContainsFunc(r.To, func(to netip.Prefix) bool { return to.Addr().Is6() == a.Is6() }) {
					held[e.Addr] = true
				}
			}
		}
		if len(held) > 0 && p.Node != "n1" && c.labels[p.Namespace] != nil {
			out = append(out, fmt.Sprint(netip.PrefixFrom(a, a.BitLen()), " ", p.Node, " ", slices.SortedFunc(maps.Keys(held), netip.Addr.Compare)))
		}
	}
	slices.Sort(out)
	return out
}

func one[T any](rnd *rand.Rand, of ...T) T { return of[rnd.IntN(len(of))] }

func randomSelection(rnd *rand.Rand) Selection {
	return annotated(
		"selector", one(rnd, "", "", "", "all()", "code == 'red'", "code != 'red'", "invalid"),
		"namespaceSelector", one(rnd, "", "", "", "all()", "!has(team)", "projectcalico.org/name == 'b'"),
		"egressGatewayPolicy", one(rnd, "", "", "", "", "x", "y"),
	)
}

func randomConfig(rnd *rand.Rand) Config {
	c := Config{Support: one(rnd, "", model.EgressPerNamespace, model.EgressPerNamespaceOrPod, model.EgressPerNamespaceOrPod)}
	if c.Support == "" {
		return c
	}
	holders := func() string { return one(rnd, "", "n1", "n1 n2", "n2 n1", "n2 n3") }
	for i := range rnd.IntN(6) {
		all := []string{fmt.Sprint("192.0.2.", 2*i, " ", holders()), fmt.Sprint("2001:db8::", i, " ", holders()), fmt.Sprint("192.0.2.", 2*i+1, " ", holders())}
		g := gateway(one(rnd, "a", "b", "c"), one(rnd, "red", "blue"), all[:rnd.IntN(4)]...)
		g.Clients = one(rnd, nil, nil, sel("team == 'x'"), sel("!has(team)"))
		c.Gateways = append(c.Gateways, g)
	}
	var rules []Rule
	for _, to := range [][]netip.Prefix{{prefix("8.0.0.0/8")}, Everywhere, {prefix("8.8.0.0/16")}, {prefix("2001::/16")}} {
		if rnd.IntN(3) > 0 {
			rules = append(rules, Rule{To: to, Gateways: one(rnd, nil, sel("all()"), sel("code == 'red'")), Namespaces: one(rnd, sel("all()"), sel("has(team)")), PreferLocal: one(rnd, true, false)})
		}
	}
	c.Policies = map[string][]Rule{one(rnd, "x", "y"): rules}
	return c
}

// step makes one random change to the model and the node.
func (c *cluster) step(rnd *rand.Rand, n *node, now time.Time) {
	name := model.PodName{Namespace: one(rnd, "a", "b", "c"), Name: one(rnd, "p", "q", "r")}
	switch x := rnd.IntN(20); {
	case x < 2:
		c.config = randomConfig(rnd)
		n.SetConfig(c.config)
	case x < 3:
		delete(c.labels, name.Namespace)
		n.RemoveNamespace(name.Namespace)
	case x < 9:
		c.labels[name.Namespace] = one(rnd, map[string]string{}, map[string]string{"team": "x"}, map[string]string{"team": "y"})
		c.selections[name.Namespace] = one(rnd, c.selections[name.Namespace], randomSelection(rnd))
		n.SetNamespace(name.Namespace, c.labels[name.Namespace], c.selections[name.Namespace])
	case x < 12:
		key := podKey{name, one(rnd, true, false)}
		delete(c.pods, key)
		n.RemovePod(name, key.local)
	default:
		i := rnd.IntN(12)
		p := &Pod{PodName: name, UID: now.String(), Node: one(rnd, "n1", "n1", "n2", "n3"), Created: now, Selection: randomSelection(rnd)}
		p.Addresses = []netip.Addr{addr(fmt.Sprint("10.0.0.", i)), addr(fmt.Sprint("fd00::", i))}[:rnd.IntN(3)]
		c.pods[podKey{name, p.Node == "n1"}] = p
		if early := *p; p.Node != "n1" && n.Enabled() && rnd.IntN(2) == 0 {
			early.Addresses = nil
			n.Announced(p.Node, name, p.UID, p.Addresses, now)
			n.SetPod(&early, now)
		} else {
			n.SetPod(p, now)
		}
	}
}

// TestRandomWalk compares the sum of the updates with the model, and with a resolver that starts from the same objects.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	c := &cluster{labels: map[string]map[string]string{}, selections: map[string]Selection{}, pods: map[podKey]*Pod{}}
	n := newNode(false)
	n.SetConfig(c.config)
	n.SetSynced(synced)
	steered, clients := 0, 0
	for i := 0; i < 3000 && !t.Failed(); i++ {
		if c.step(rnd, n, epoch.Add(time.Duration(i)*time.Second)); rnd.IntN(2) == 0 {
			continue
		}
		n.wantClients(t, c.clients()...)
		clients += len(n.Clients)
		fresh := newNode(false)
		for key, p := range c.pods {
			fresh.SetPod(p, epoch)
			for _, to := range []string{"1.1.1.1", "8.1.1.1", "8.8.8.8", "2001::1", "2600::1"} {
				got, want := n.source(p.PodName, addr(to)), c.sources(p, addr(to))
				if key.local && !slices.Contains(want, got) {
					t.Errorf("step %d: %s to %s has the source %s, want one of %v", i, p.PodName, to, got, want)
				} else if _, err := netip.ParseAddr(got); err == nil {
					steered++
				}
			}
		}
		fresh.SetConfig(c.config)
		for name, labels := range c.labels {
			fresh.SetNamespace(name, labels, c.selections[name])
		}
		fresh.SetSynced(synced)
		if fresh.take(); !reflect.DeepEqual(fresh.EgressUpdate, n.EgressUpdate) {
			t.Errorf("step %d: a restart gives %+v, want %+v", i, fresh.EgressUpdate, n.EgressUpdate)
		}
	}
	if steered == 0 || clients == 0 {
		t.Errorf("the walk saw %d steered packets and %d clients", steered, clients)
	}
	for key := range c.pods {
		n.RemovePod(key.PodName, key.local)
	}
	for name := range c.labels {
		n.RemoveNamespace(name)
	}
	if n.take(); len(n.namespaces)+len(n.claims)+len(n.local)+len(n.Pods)+len(n.Clients) > 0 {
		t.Errorf("state remains without objects: %+v", n.Resolver)
	}
}
