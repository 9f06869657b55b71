package campaign

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// workload is a StatefulSet's replica or a machine, from its creation to its deletion.
type workload struct {
	name      string
	handle    string         // the end of its IPAM handle
	addresses []netip.Prefix // of its first pod
	host      *host
	pod       string

	stays   history // one event for each pod, with its host
	uptimes history // the periods in which its servers must reply

	endStay, endUptime      func()
	stopServers, stopProbes context.CancelFunc
}

func newWorkload(infix, name string) *workload {
	return &workload{name: name, handle: fmt.Sprintf(".%s.%s.%s", infix, persistentNamespace, name)}
}

// passes reports whether the workload had a pod on the host at the time of the packet. w may be nil.
func (w *workload) passes(h *host, p packet) bool {
	return w != nil && slices.ContainsFunc(w.stays.between(p.Sent, p.Last), func(e event) bool { return e.host == h })
}

// toStoppedWorkload reports whether an allowed packet had no server. Forbidden packets always count.
func toStoppedWorkload(p packet) bool {
	w := p.probe.workload
	return w != nil && p.probe.alwaysAllowed() && len(w.uptimes.between(p.Sent, p.Sent)) == 0
}

// checkAddresses returns an error unless a pod has the addresses of the workload's first pod.
func (w *workload) checkAddresses(pod *lab.Pod) error {
	if !slices.Equal(pod.Addresses, w.addresses) {
		return fmt.Errorf("CHANGED ADDRESSES: %s had %s, and its pod %s has %s", w.name, w.addresses, pod, pod.Addresses)
	}
	return nil
}

// checkAllocation returns an error unless the workload's pod is the only holder of an allocation.
func (w *workload) checkAllocation(handle string, a v3.AllocationAttribute) error {
	active := a.ActiveOwnerAttrs
	held := active[ipam.AttrNode] == w.host.String() && active[ipam.AttrPod] == w.pod
	if !held || !strings.HasSuffix(handle, w.handle) || len(a.AlternateOwnerAttrs) > 0 {
		return fmt.Errorf("an address of %s/%s has the handle %q, the holder %v and the alternate %v", w.host, w.pod, handle, active, a.AlternateOwnerAttrs)
	}
	return nil
}

// started checks the addresses of a new pod, and starts the servers in that pod or in its guest. The returned context ends with them.
func (w *workload) started(ctx context.Context, b *testbed, h *host, pod *lab.Pod, at traffic.Space) (context.Context, error) {
	w.host, w.pod = h, pod.Name
	w.endStay = w.stays.record(event{host: h})
	if w.addresses == nil {
		w.addresses = pod.Addresses
		if err := b.pods.reserve(w, pod); err != nil {
			return nil, err
		}
		if err := w.startProbes(ctx, b.probes); err != nil {
			return nil, err
		}
	}
	ctx, w.stopServers = context.WithCancel(ctx)
	for _, port := range []uint16{portDenied, portAllowed} {
		if err := b.probes.prober.ServeUDP(ctx, traffic.Server{At: at, Port: port, Name: w.name}); err != nil {
			return nil, err
		}
	}
	defer b.history.record(event{kind: workloadStart, workload: w, detail: fmt.Sprint(pod, " ", pod.Addresses)})()
	w.endUptime = w.uptimes.record(event{})
	return ctx, w.checkAddresses(pod)
}

// startProbes sends from all clients until the workload is deleted, also while it has no pod.
func (w *workload) startProbes(ctx context.Context, ps *probes) error {
	ctx, w.stopProbes = context.WithCancel(ctx)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, from := range ps.hosts {
		for _, address := range w.addresses {
			open, denied := netip.AddrPortFrom(address.Addr(), portAllowed), netip.AddrPortFrom(address.Addr(), portDenied)
			for _, p := range []*probe{
				newProbe(traffic.UDPFlow, from, nil, w.name, open),
				newProbe(traffic.NewConnections, from, nil, w.name, open),
				newProbe(traffic.NewConnections, from, nil, w.name, denied),
			} {
				p.workload = w
				p.steered = false
				p.Interval *= 2
				if err := ps.prober.Start(ctx, p.Probe); err != nil {
					return err
				}
				ps.all = append(ps.all, p)
			}
		}
	}
	return nil
}

// stopping ends the uptime, and waits for the packets in flight.
func (w *workload) stopping(ctx context.Context) {
	w.endUptime()
	sleep(ctx, lab.Slow(300*time.Millisecond))
}

// stopped is called after the pod's DEL, so that the servers see each forbidden packet.
func (w *workload) stopped() {
	w.stopServers()
	w.endStay()
}

// release allows other pods to have the addresses. They are a leak if they stay allocated.
func (w *workload) release(b *testbed) {
	w.stopProbes()
	b.pods.release(w)
}

func (w *workload) awaitReachable(ctx context.Context, b *testbed) error {
	for _, from := range b.hosts {
		for _, address := range w.addresses {
			if err := reachAddress(ctx, from.client, address.Addr()); err != nil {
				return fmt.Errorf("%s on %s: %w", w.name, w.host, err)
			}
		}
	}
	return nil
}
