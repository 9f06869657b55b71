package campaign

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// The ports of the probes. objects.go has the policies.
const (
	portAllowed      = 7001
	portDenied       = 7002 // by the server's ingress policy
	portEgressDenied = 7003 // by the client's egress policy
	portSwitched     = 7004 // faults allow and deny it in turn
	portShared       = 7005 // of the outside host; several pods send to it from the same source ports
	portCounted      = 7006 // the flow records must have each connection to it
	portNamed        = 7007 // allowed only by DNS name
	portBalanced     = 7008 // of the balanced Services; allowed only for the outside host
	firstNodePort    = 30000
)

const (
	probeInterval = 100 * time.Millisecond // between two packets of one probe
	probeSlots    = 5                      // the probes take turns within that time, so that they notice short gaps
)

// probe is a series of UDP packets from a client to one address and port. Only a long flow gets replies.
type probe struct {
	*traffic.Probe
	from, to *host // nil: the outside host
	via      *host // the node whose NodePort forwards the packets, or nil
	steered  bool  // the packets pass a holder of the egress address
	noPods   bool  // both ends are hosts
	role     nameRole
	balanced bool // the packets go to a balanced Service, and may pass every node
	pods     flowPods
	workload *workload // the receiver, if it changes its node; to is then nil
}

func newProbe(mode traffic.Mode, from, to *host, receiver string, target netip.AddrPort) *probe {
	return &probe{from: from, to: to, steered: to == nil, Probe: &traffic.Probe{
		Mode: mode, From: from.client, To: receiver, Target: target, Interval: lab.Slow(probeInterval), OneWay: mode == traffic.NewConnections,
	}}
}

// local reports whether the packets stay on one node.
func (p *probe) local() bool { return p.from == p.to && p.via == nil && !p.steered && !p.balanced }

// enforcer returns the node whose rules drop the probe's forbidden packets.
func (p *probe) enforcer() *host {
	return choose(p.Target.Port() == portEgressDenied || p.Target.Port() == portNamed, p.from, p.to)
}

// alwaysAllowed reports whether no policy ever denies the probe, except while nameSwitch has removed its rule.
func (p *probe) alwaysAllowed() bool {
	return p.role != forbiddenAddress && !slices.Contains([]uint16{portDenied, portEgressDenied, portSwitched}, p.Target.Port())
}

// packet is the record of one packet, with its probe.
type packet struct {
	traffic.Packet
	probe *probe
}

// delivered reports whether an allowed packet completed its path.
func (p *packet) delivered() bool { return choose(p.probe.OneWay, p.Arrived, p.Answered) }

// wrong reports whether the packet was lost although it is allowed, or has arrived although it is forbidden.
func (p *packet) wrong(allowed bool) bool { return choose(allowed, !p.delivered(), p.Arrived) }

// probes sends packets from each node's client to the servers of that node and of the next node.
type probes struct {
	prober  traffic.Prober
	hosts   []*host
	tcp     []net.Conn // connections that stay open during the whole run
	counted []*countedProbe

	visitors []*visitor
	visits   visits

	mu    sync.Mutex
	all   []*probe
	stops map[*lab.Pod][]context.CancelFunc // end the servers of a pod, and the probes to a short-lived one

	wrongSources     int // packets at the outside host
	firstWrongSource string
}

func startProbes(ctx context.Context, b *testbed) (*probes, error) {
	ps := &probes{prober: traffic.Prober{Tick: lab.Slow(probeInterval / probeSlots)}, hosts: b.hosts, stops: map[*lab.Pod][]context.CancelFunc{}}
	ps.visits.records = map[uint64]*packet{}
	for _, h := range b.hosts {
		err := errors.Join(ps.serve(ctx, h.server, portAllowed, portDenied, portEgressDenied, portSwitched), ps.serve(ctx, h.open, portAllowed),
			ps.prober.ServeTCP(ctx, h.server, portAllowed))
		if err != nil {
			return nil, err
		}
	}
	for _, to := range b.hosts {
		for _, from := range ps.senders(to) {
			if err := ps.connect(ctx, from, to); err != nil {
				return nil, err
			}
		}
	}
	if b.Flows {
		if err := ps.connectCounted(ctx); err != nil {
			return nil, err
		}
	}
	connected := len(ps.all)
	if err := errors.Join(ps.connectOutside(ctx, b), ps.connectNames(ctx, b), ps.connectBalanced(ctx, b)); err != nil {
		return nil, err
	}
	for _, s := range b.surroundings() {
		if s.probes == nil {
			continue
		}
		if err := s.probes(ctx, b, ps); err != nil {
			return nil, fmt.Errorf("probes of %s: %w", s.name, err)
		}
	}
	for _, p := range ps.all {
		// The egress clients of 0.3.0 keep their ports, and the ranges of upgraded nodes avoid only the ephemeral ones.
		p.EphemeralPorts = p.steered && b.oldRelease
		sometimesAllowed := p.alwaysAllowed() || p.Target.Port() == portSwitched
		eligible := p.local() || !b.WireGuard && !p.steered && !p.balanced
		p.Busy = b.EBPF && p.Mode == traffic.UDPFlow && sometimesAllowed && eligible
		if err := ps.prober.Start(ctx, p.Probe); err != nil {
			return nil, err
		}
	}
	if err := awaitFirstReplies(ctx, ps.all[connected:]); err != nil {
		return ps, err
	}
	ps.startVisitors(ctx, b)
	return ps, ps.startBalancedTCP(ctx, b)
}

// awaitFirstReplies waits until each allowed probe with replies works, and discards the earlier packets of all.
func awaitFirstReplies(ctx context.Context, all []*probe) error {
	wait, cancel := context.WithTimeout(ctx, lab.Slow(30*time.Second))
	defer cancel()
	var answered []*traffic.Probe
	for _, p := range all {
		if p.alwaysAllowed() && !p.OneWay {
			answered = append(answered, p.Probe)
		}
	}
	if err := traffic.AwaitReplies(wait, answered...); err != nil {
		return fmt.Errorf("before the first fault: %w", err)
	}
	for _, p := range all {
		p.Take(time.Now())
	}
	return nil
}

// senders returns the hosts whose clients send to the pods of a host: that host and the previous one.
func (ps *probes) senders(to *host) []*host {
	for i, h := range ps.hosts {
		if ps.hosts[(i+1)%len(ps.hosts)] == to {
			return []*host{to, h}
		}
	}
	return nil
}

// connect waits until from reaches the pods of to, and adds the probes between the two.
func (ps *probes) connect(ctx context.Context, from, to *host) error {
	for pod, ports := range map[*lab.Pod][]uint16{to.server: {portAllowed, portDenied, portEgressDenied, portSwitched}, to.open: {portAllowed}} {
		if err := reach(ctx, from.client, pod); err != nil {
			return err
		}
		for _, address := range pod.Addresses {
			for _, port := range ports {
				ps.addProbes(from, to, pod.Name, netip.AddrPortFrom(address.Addr(), port))
			}
		}
	}
	return ps.connectTCP(ctx, from.client, to.server)
}

// addProbes adds a long flow and a series of new connections from a host's client. It is called before the probes start.
func (ps *probes) addProbes(from, to *host, receiver string, target netip.AddrPort) {
	ps.all = append(ps.all, newProbe(traffic.NewConnections, from, to, receiver, target), newProbe(traffic.UDPFlow, from, to, receiver, target))
}

// addExchanges adds a series of new connections with replies, at half the usual rate. path gives the nodes on the way.
// It is called before the probes start. A long flow would not do: the kernel ends a masqueraded one when its route moves.
func (ps *probes) addExchanges(path probe, sender traffic.Space, receiver string, target netip.AddrPort) *probe {
	path.Probe = &traffic.Probe{Mode: traffic.NewConnections, From: sender, To: receiver, Target: target, Interval: lab.Slow(2 * probeInterval)}
	ps.all = append(ps.all, &path)
	return &path
}

// addTarget sends forbidden packets to a short-lived pod until forget is called.
func (ps *probes) addTarget(ctx context.Context, to *host, pod *lab.Pod) error {
	ctx = ps.untilForgotten(ctx, pod)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, address := range pod.Addresses {
		p := newProbe(traffic.NewConnections, to, to, pod.Name, netip.AddrPortFrom(address.Addr(), portDenied))
		if err := ps.prober.Start(ctx, p.Probe); err != nil {
			return err
		}
		ps.all = append(ps.all, p)
	}
	return nil
}

// serve listens on UDP ports of a pod until forget is called.
func (ps *probes) serve(ctx context.Context, pod *lab.Pod, ports ...uint16) (err error) {
	ctx = ps.untilForgotten(ctx, pod)
	for _, port := range ports {
		err = errors.Join(err, ps.prober.ServeUDP(ctx, traffic.Server{At: pod, Port: port, Name: pod.Name}))
	}
	return err
}

func (ps *probes) untilForgotten(ctx context.Context, pod *lab.Pod) context.Context {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ctx, stop := context.WithCancel(ctx)
	ps.stops[pod] = append(ps.stops[pod], stop)
	return ctx
}

// forget closes the sockets of a pod and stops the probes to it.
func (ps *probes) forget(pod *lab.Pod) {
	if ps == nil {
		return // the probes' own pods are being added
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, stop := range ps.stops[pod] {
		stop()
	}
	delete(ps.stops, pod)
}

// take removes and returns the records of the packets that were sent before a time, in the order of sending. It returns
// an error if a client could not send on a new connection, because such a packet tests no policy.
func (ps *probes) take(ctx context.Context, before time.Time) (packets []packet, err error) {
	ps.mu.Lock()
	all := slices.Clone(ps.all)
	ps.mu.Unlock()
	var open []*traffic.Probe
	for _, p := range all {
		if p.alwaysAllowed() {
			open = append(open, p.Probe)
		}
	}
	ps.prober.Settle(ctx, before, time.Second, open...)
	packets, err = ps.visits.take(ctx, before)
	for _, p := range all {
		for _, k := range p.Take(before) {
			if packets = append(packets, packet{k, p}); k.Err != nil && p.OneWay && err == nil {
				err = fmt.Errorf("%s: %w", p, k.Err)
			}
		}
	}
	packets = slices.DeleteFunc(packets, toStoppedWorkload)
	slices.SortFunc(packets, func(a, b packet) int { return a.Sent.Compare(b.Sent) })
	return packets, err
}
