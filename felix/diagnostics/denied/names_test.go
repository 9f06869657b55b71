package denied

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

var (
	podAddr, target   = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("198.51.100.1")
	clusterIP, server = netip.MustParseAddr("10.96.0.7"), netip.MustParseAddr("192.0.2.53")
)

type learner struct {
	dnscause.Learner
	has       domain.Resolutions
	untrusted netip.Addr
	stopped   bool
}

func (l *learner) Resolved(_, addr netip.Addr) domain.Resolutions {
	return slices.DeleteFunc(slices.Clone(l.has), func(r domain.Resolution) bool { return r.Addr != addr })
}

func (l *learner) Client(a netip.Addr) (status.DNSClient, bool) {
	return status.DNSClient{Untrusted: l.untrusted}, a == podAddr
}

func (l *learner) Status() *status.DNSPolicy {
	return &status.DNSPolicy{Learning: !l.stopped, Servers: make([]netip.AddrPort, 1)}
}

// logWithNames returns the log of a pod that may reach *.example.org at the ports 440 to 443. Earlier rules deny 440 and
// pass 441 to a tier that denies all. A later rule denies 442.
func logWithNames(l *learner, staged bool) *Log {
	port := func(a policy.Action, first, last uint16, names ...string) policy.Rule {
		r := policy.Rule{Action: a, Index: int(last), Protocol: 6, Dst: policy.Peer{Ports: []model.PortRange{{First: first, Last: last}}, Domains: domain.NewSet(names...)}}
		if staged {
			r.Action, r.Would = policy.Return, a
		}
		return r
	}
	prog, end := policy.NewProgram(), policy.Deny
	id := policy.ChainID{Policy: model.PolicyID{Kind: model.PolicyGlobal, Name: "out"}, Direction: policy.Egress}
	if staged {
		id.Policy.Kind, end = model.PolicyStagedGlobal, policy.Pass
	}
	prog.Chains[id] = policy.Chain{ID: id, IPv4: []policy.Rule{
		port(policy.Deny, 440, 440), port(policy.Pass, 441, 441), port(policy.Allow, 440, 443, "*.example.org"), port(policy.Deny, 442, 442),
	}}
	prog.Endpoints["cali1"] = policy.Endpoint{Interface: "cali1", Sources: []netip.Prefix{netip.PrefixFrom(podAddr, 32)}, Egress: policy.Path{
		Default: policy.Allow, Tiers: []policy.Tier{{Name: "first", Chains: []policy.ChainID{id}, End: end, Trial: staged}, {Name: "last", End: end, Trial: staged}},
	}}
	log := NewLog(func(f func(*policy.Program)) { f(prog) })
	log.DNS = l
	return log
}

func toTarget(port uint16) trace.Packet {
	return trace.Packet{Src: podAddr, Dst: target, Protocol: 6, DstPort: port, In: "cali1", Out: "eth0"}
}

// resolved returns a resolution with a lifetime of 30 s, of which some seconds are left at now.
func resolved(now time.Time, chain string, left time.Duration) domain.Resolutions {
	end := now.Add(left * time.Second)
	return domain.Resolutions{{
		Addr: target, Chain: domain.Names(chain), Resolved: end.Add(-30 * time.Second), Expires: end, Expired: left < 0, Matched: strings.Contains(chain, ".example.org"),
	}}
}

// TestDNSCauses checks each cause for enforced and staged policies, traced at the packet's arrival or at the query.
func TestDNSCauses(t *testing.T) {
	now := time.Now().Add(-time.Minute)
	const api, stale = "api.example.org", "api.example.org was 198.51.100.1 in an answer 42 s ago"
	expired, evicted, service := resolved(now, api, -12), resolved(now, api, -3), resolved(now, api, 9)
	evicted[0].Evicted, service[0].Addr = true, clusterIP
	var crowd domain.Resolutions
	for i := range 1000 {
		crowd = append(crowd, resolved(now, fmt.Sprint(i, ".test"), 9)...)
	}
	for name, x := range map[string]struct {
		learner
		port  uint16
		cause explain.DNSCause
		text  string
	}{
		"expired":             {learner{has: expired}, 443, explain.DNSExpired, "api.example.org expired 12 s ago"},
		"before a Deny":       {learner{has: expired}, 442, explain.DNSExpired, "expired 12 s ago"},
		"after a Deny":        {learner{has: expired}, 440, "", stale},
		"after a Pass":        {learner{has: expired}, 441, "", stale},
		"other port":          {learner{has: expired}, 80, "", stale},
		"among many":          {learner{has: slices.Concat(crowd, resolved(now, "a.example.org", -20), expired)}, 443, explain.DNSExpired, "api.example.org expired 12 s ago"},
		"CNAME":               {learner{has: resolved(now, "a.test b.test "+api, -1)}, 443, explain.DNSExpired, "a.test (CNAME b.test, api.example.org) expired 1 s ago"},
		"evicted":             {learner{has: evicted}, 443, explain.DNSEvicted, "was evicted 3 s ago"},
		"other name":          {learner{has: resolved(now, "example.org", 9), untrusted: server}, 443, explain.DNSOtherName, "for another 9 s, but the rules for this packet have only *.example.org"},
		"other name, expired": {learner{has: resolved(now, "a.test", -9)}, 443, explain.DNSOtherName, "a.test was"},
		"unresolved":          {learner{}, 443, explain.DNSUnresolved, "not recently resolved"},
		"untrusted":           {learner{untrusted: server}, 443, explain.DNSUntrusted, "192.0.2.53"},
		"not learning":        {learner{has: expired, stopped: true}, 443, explain.DNSNotLearning, "not learning"},
		"Service":             {learner{has: service}, 8443, explain.DNSService, "Service address 10.96.0.7"},
		"query":               {learner{}, 53, explain.DNSQuery, "DNS queries"},
	} {
		for mode := range 4 {
			l, p, staged := x.learner, toTarget(x.port), mode&1 != 0
			log := logWithNames(&l, staged)
			if x.cause == explain.DNSService {
				p.FirstDst, p.FirstDstPort = clusterIP, 443
			}
			if mode&2 != 0 {
				log.second, log.spent = now, traceBudget
			}
			log.add(p, staged, now)
			l = learner{has: resolved(time.Now(), api, 20)} // the state at the query must not count
			flows, _ := log.Flows()
			if len(flows) != 1 || flows[0].DNS == nil {
				t.Fatalf("%s, mode %d: %+v", name, mode, flows)
			}
			if d := flows[0].DNS; d.Cause != x.cause || !strings.Contains(d.Text, x.text) || (d.Remedy == "") != (x.cause == "") {
				t.Errorf("%s, mode %d: got %+v, want %q: %s", name, mode, d, x.cause, x.text)
			}
		}
	}
}

// TestResolvedAfterDenial checks a client that resolves the name while NFLOG is batching its denied packet.
func TestResolvedAfterDenial(t *testing.T) {
	now := time.Now()
	log := logWithNames(&learner{has: resolved(now, "api.example.org", 30)}, false)
	log.add(toTarget(443), false, now)
	if flows, _ := log.Flows(); flows[0].Reason != trace.ByTier || flows[0].DNS.Cause != explain.DNSLate {
		t.Errorf("%+v, %+v", flows[0], flows[0].DNS)
	}
}

// TestStagedExpiryStays checks that a connection after a new query does not hide one that a staged policy would deny.
func TestStagedExpiryStays(t *testing.T) {
	now, l := time.Now(), &learner{}
	log := logWithNames(l, true)
	for i, left := range []time.Duration{9, -12, 9} {
		l.has = resolved(now, "api.example.org", left)
		log.add(toTarget(443), true, now.Add(time.Duration(i)*time.Second))
		if flows, _ := log.Flows(); len(flows) != min(i, 1) || i > 0 && flows[0].DNS.Cause != explain.DNSExpired {
			t.Errorf("after packet %d: %+v", i, flows)
		}
	}
}
