package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

const (
	proxyCluster     = "kube-proxy, Cluster"
	proxyLocal       = "kube-proxy, Local"
	balancedServices = 1000
	// changePort is the port of the Service whose endpoints change.
	changePort = connectPort + 1
	// changeWindow is the time after a change whose CPU time counts. It covers the agent's batching and cleanup.
	changeWindow = 300 * time.Millisecond
	// creationWindow is the time after which the balancer writes each new address once more.
	creationWindow = 31 * time.Second
)

// balancerBench compares a balanced Service with kube-proxy's, and measures the cost of an endpoint's change.
func (b *bench) balancerBench(ctx context.Context) error {
	if err := kubernetesThere(); err != nil {
		return err
	}
	return b.withBalancerLab(ctx, true, func(ours *balancerLab) error {
		err := b.withBalancerLab(ctx, false, func(proxy *balancerLab) error {
			if err := b.compareBalancer(ctx, "pod on another node", ours.wires[1], side{wire: proxy.wires[1], name: proxyCluster}); err != nil {
				return err
			}
			if err := b.compareBalancer(ctx, "pod on the receiving node", ours.wires[0], side{wire: proxy.wires[0], name: proxyCluster}); err != nil {
				return err
			}
			return b.compareBalancer(ctx, "Local, through the tunnel", ours.local, side{wire: proxy.local, name: proxyLocal})
		})
		if err != nil {
			return err
		}
		return b.balancerChanges(ctx, ours)
	})
}

// compareBalancer compares uploads, downloads and new connections.
func (b *bench) compareBalancer(ctx context.Context, name string, ours *wire, proxy side) error {
	sides := []side{{wire: ours}, {wire: proxy.wire, name: proxy.name}}
	upload := bulk(1)
	upload.name = "upload"
	if err := b.compareSlices(ctx, name, sides, upload, b.size.sliced/2); err != nil {
		return err
	}
	download := upload
	download.name = "download"
	download.step = func(s streams) error { return upload.step(streams{{from: s[0].to, to: s[0].from}}) }
	if err := b.compareSlices(ctx, name, sides, download, b.size.sliced/2); err != nil {
		return err
	}
	rate := &Comparison{Name: name + ", new connections", Versus: proxy.name, Unit: "/s"}
	for i := range 4 * b.size.pairs {
		var rates [2]float64
		err := inTurns(i, func(k int) (err error) {
			rates[k], err = sides[k].connections(1500)
			return err
		})
		if err := errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("%s: %w", rate.Name, err)
		}
		rate.add(rates[0], rates[1])
	}
	b.compare(rate)
	b.say("%s against %s: %.3f", rate.Name, rate.Versus, rate.Ratio)
	return nil
}

// balancerChanges measures w1's CPU time while the endpoint of one node becomes unready or ready.
func (b *bench) balancerChanges(ctx context.Context, l *balancerLab) error {
	var endpoints []kubelab.Endpoint
	for _, pod := range l.Pods {
		endpoints = append(endpoints, endpointOf(pod))
	}
	first := len(l.Pods) + 2 // after the Local Service
	err := abreast(balancedServices-first, func(i int) error {
		_, err := l.addService(ctx, first+i, endpoints, packetPort)
		return err
	})
	if err != nil {
		return err
	}
	service, err := l.addService(ctx, balancedServices, endpoints, changePort)
	if err != nil {
		return err
	}
	await := func() error {
		return b.poll(ctx, lab.Slow(time.Minute), "the change", func() error { return l.checkReady(loadBalancerIP(balancedServices), endpoints) })
	}
	if err := await(); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(creationWindow):
	}
	toggle := func(k int) func() error {
		return func() error {
			endpoints[k].NotServing = !endpoints[k].NotServing
			if err := l.kube.SetEndpoints(ctx, service, endpoints); err != nil {
				return err
			}
			time.Sleep(changeWindow)
			return await()
		}
	}
	for _, c := range []struct {
		name   string
		change func() error
	}{
		{"one remote endpoint changes", toggle(1)},
		{"one local endpoint changes", toggle(0)},
		{"nothing changes", func() error { time.Sleep(changeWindow); return await() }},
	} {
		f := &Figure{Name: fmt.Sprintf("%d balanced Services: CPU time, %s", balancedServices, c.name), Unit: "ms"}
		for range 4 * b.size.pairs { // an even number, which leaves the endpoint ready
			used, err := cpuTimeDuring(ctx, l.Node("w1"), c.change)
			if err != nil {
				return err
			}
			f.Each = append(f.Each, milliseconds(used))
		}
		f.Value = median(f.Each)
		b.figure(f, &Figure{Name: "the same, slowest", Unit: "ms", Value: slices.Max(f.Each)})
		b.say("%s: %.2f ms", f.Name, f.Value)
	}
	return nil
}

// cpuTimeDuring returns the CPU time that a node's agent uses while f runs, also in the kernel.
func cpuTimeDuring(ctx context.Context, n *lab.Node, f func() error) (time.Duration, error) {
	pid, err := n.Daemon("agent").PID(ctx)
	if err != nil {
		return 0, err
	}
	before, err := exactCPUOf(pid)
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := exactCPUOf(pid)
	return after - before, err
}

// checkReady fails unless new connections to an address reach exactly the ready pods, with the client's address.
func (l *balancerLab) checkReady(address netip.Addr, endpoints []kubelab.Endpoint) error {
	var listeners []int
	for _, w := range l.wires {
		fd, err := w.listener(changePort)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if err := unix.SetNonblock(fd, true); err != nil {
			return err
		}
		listeners = append(listeners, fd)
	}
	err := l.Node("client").Do(func() (err error) {
		for i := 0; i < 30 && err == nil; i++ {
			err = connectOnce(address, changePort)
		}
		return err
	})
	if err != nil {
		return err
	}
	for i, listener := range listeners {
		reached := false
		if fd, peer, err := unix.Accept4(listener, unix.SOCK_CLOEXEC); err == nil {
			unix.Close(fd)
			reached = netip.AddrFrom4(peer.(*unix.SockaddrInet4).Addr) == balancerClient
		}
		if reached != endpoints[i].Ready() {
			return fmt.Errorf("the pod of %s: ready %t, reached %t", endpoints[i].Node, endpoints[i].Ready(), reached)
		}
	}
	return nil
}
