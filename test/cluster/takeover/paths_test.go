package takeover

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// The ports of testdata/policies.yaml.
const (
	peerPort    = 7000 // a Kubernetes policy allows it from peers
	publicPort  = 7001 // a Kubernetes policy allows it from everywhere
	guardedPort = 7002 // a GlobalNetworkPolicy denies it, before a Kubernetes policy allows it
	egressPort  = 7003 // a Calico NetworkPolicy denies it to the outside host
	latePort    = 7004 // a Kubernetes policy allows it, unless the test has added a Deny rule
)

// The modes of planProbes.
const (
	fresh, udpFlow, tcpFlow              = traffic.NewConnections, traffic.UDPFlow, traffic.TCPFlow
	forbidden               traffic.Mode = "forbidden" // as fresh, but no packet may arrive
)

// isForbidden reports whether planProbes added the probe as forbidden. All other probes get replies.
func isForbidden(p *traffic.Probe) bool { return p.OneWay }

// destination is a pod, a Service or a host, with one address of each family.
type destination struct {
	name  string
	addrs []netip.Addr
}

func toPod(p *cluster.Pod) destination { return destination{p.String(), p.Addrs} }

func (s *scenario) toService(ctx context.Context, namespace string) destination {
	service, err := s.client.CoreV1().Services(namespace).Get(ctx, "peers", metav1.GetOptions{})
	s.must(err)
	d := destination{name: "Service " + namespace}
	for _, ip := range service.Spec.ClusterIPs {
		d.addrs = append(d.addrs, netip.MustParseAddr(ip))
	}
	return d
}

// planProbes adds the probes. Each node is the source and the destination of every kind of path.
func (s *scenario) planProbes(ctx context.Context) {
	fast, slow := time.Second/time.Duration(*rate), 2*time.Second
	add := func(from traffic.Space, to destination, port uint16, interval time.Duration, modes ...traffic.Mode) {
		for _, m := range modes {
			for _, a := range to.addrs {
				p := &traffic.Probe{Mode: m, From: from, To: to.name, Target: netip.AddrPortFrom(a, port), Interval: interval}
				if m == forbidden {
					p.Mode, p.OneWay = fresh, true
				}
				s.probes = append(s.probes, p)
			}
		}
	}
	outside := destination{"outside", []netip.Addr{netip.MustParseAddr(cluster.OutsideV4), netip.MustParseAddr(cluster.OutsideV6)}}
	outsideHost := s.c.Outside()
	nodes := s.c.Nodes()
	for i, n := range nodes {
		sameRack, otherRack := nodes[i^1], nodes[i^2]
		pool, otherPool := pools[i%2], pools[1-i%2]
		for _, pool := range pools {
			peer := s.peer(pool, n)
			add(peer, toPod(s.peer(pool, sameRack)), peerPort, fast, fresh)
			add(peer, toPod(s.peer(pool, otherRack)), peerPort, fast, fresh, udpFlow)
		}
		peer, routed, intruder := s.peer(pool, n), s.peer("routed", n), s.pod(pool, "intruder", i+1)
		add(peer, toPod(s.peer(otherPool, n)), peerPort, fast, fresh)
		add(peer, toPod(s.peer(otherPool, nodes[i^3])), peerPort, fast, fresh)
		add(peer, s.toService(ctx, otherPool), peerPort, fast, fresh, udpFlow, tcpFlow)
		add(s.peer("vxlan", n), outside, publicPort, fast, fresh, udpFlow) // natOutgoing
		if *routing != vxlanOnly {                                         // otherwise the routers have no routes to pods
			add(outsideHost, toPod(routed), publicPort, fast, fresh)
			add(outsideHost, toPod(routed), peerPort, fast, forbidden)
		}
		add(n, toPod(s.peer("vxlan", otherRack)), publicPort, fast, fresh)

		add(intruder, toPod(peer), peerPort, fast, forbidden)
		add(intruder, toPod(s.peer(pool, otherRack)), peerPort, fast, forbidden)
		add(peer, toPod(s.peer(pool, sameRack)), guardedPort, fast, forbidden)
		add(peer, outside, egressPort, fast, forbidden)
	}
	for _, p := range s.pods {
		i := slices.Index(nodes, p.Node)
		switch {
		case strings.Contains(p.Name, "-borrower-"):
			for _, n := range []*cluster.Node{nodes[i^1], nodes[i^2]} { // the lender, and a node that is not involved
				add(s.peer(p.Namespace, n), toPod(p), peerPort, fast, fresh)
			}
		case strings.Contains(p.Name, "-idle-"):
			add(s.peer(p.Namespace, nodes[i^3]), toPod(p), peerPort, slow, fresh)
			add(s.pod(pools[(i^1)%2], "intruder", (i^1)+1), toPod(p), peerPort, slow, forbidden)
		}
	}
}

// startProbes starts the probes, and then applies the policies. So each forbidden probe is seen to pass without them.
func (s *scenario) startProbes(ctx context.Context) {
	s.planProbes(ctx)
	serve := func(at traffic.Space, ports ...uint16) {
		for _, port := range ports {
			s.must(s.prober.ServeUDP(ctx, traffic.Server{At: at, Port: port}))
		}
	}
	for _, p := range s.pods {
		serve(p, peerPort)
		if strings.Contains(p.Name, "-peer-") {
			s.must(s.prober.ServeTCP(ctx, p, peerPort))
			serve(p, publicPort, guardedPort, latePort)
		}
	}
	serve(s.c.Outside(), publicPort, egressPort)
	s.must(s.prober.Start(ctx, s.probes...))
	if err := awaitLatest(ctx, s.probes, func(p *traffic.Probe, k traffic.Packet) bool { return k.Answered || isForbidden(p) && k.Arrived }); err != nil {
		s.must(fmt.Errorf("packets do not pass without policies: %w", err))
	}
	s.startLateProbes(ctx)
	s.applyPolicies(ctx)
	if err := awaitLatest(ctx, s.probes, func(p *traffic.Probe, k traffic.Packet) bool { return !isWrong(p, k) }); err != nil {
		s.must(fmt.Errorf("the verdicts of Calico are not as expected: %w", err))
	}
	s.t.Cleanup(func() {
		n := s.totals
		s.log.printf("%d pods, %d probes: %d of %d allowed packets lost, and %d by BIRD; %d of %d forbidden packets passed; %d more pods were created",
			len(s.pods), len(s.probes), n.lost, n.allowed, n.lostByBIRD, n.passed, n.forbidden, s.created.Load()-int64(len(s.pods)))
	})
}
