package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
)

const (
	// announcedOf is the share of Services for which w1 advertises a host route: one in announcedOf.
	announcedOf  = 5
	endpointsOf  = 20 // endpoints per Service, each on a different node
	serviceSpace = "default"
)

// servicesObjects make w1 advertise LoadBalancer addresses to the ToR.
const servicesObjects = `
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.62.0.0/16, natOutgoing: false}}
---
{apiVersion: projectcalico.org/v3, kind: BGPPeer, metadata: {name: tor}, spec: {peerIP: 10.60.1.1, asNumber: 65001}}
---
{apiVersion: projectcalico.org/v3, kind: BGPConfiguration, metadata: {name: default}, spec: {asNumber: 64512, nodeToNodeMeshEnabled: false,
  serviceLoadBalancerIPs: [{cidr: 198.18.0.0/16}]}}
`

// servicesRun is the state of one run of the Services benchmark.
type servicesRun struct {
	*bench
	w1, tor *lab.Node
	api     *api
	count   int // Services created so far
}

// servicesBench measures the CPU time, memory and start time of an agent that advertises Services.
func (b *bench) servicesBench(ctx context.Context) error {
	if err := kubernetesThere(); err != nil {
		return err
	}
	l, err := b.up(ctx, "test/bench/services/services.clab.yml", "cwb-services", func(o *lab.Options) { o.NoAgents = true })
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	r := &servicesRun{bench: b, w1: l.Node("w1"), tor: l.Node("tor")}
	if r.api, err = startAPI(ctx, l.Node("api")); err != nil {
		return err
	}
	defer r.api.stop()
	if err := r.prepare(ctx); err != nil {
		return err
	}
	few, err := r.changes(ctx, b.size.services[0])
	if err != nil {
		return err
	}
	many, err := r.changes(ctx, b.size.services[1])
	if err != nil {
		return err
	}
	for i, f := range many {
		r.figure(f, &Figure{Name: fmt.Sprintf("the same against %d Services", b.size.services[0]), Unit: "times", Value: f.Value / few[i].Value})
	}
	if err := r.memory(ctx); err != nil {
		return err
	}
	return r.starts(ctx)
}

func (r *servicesRun) prepare(ctx context.Context) error {
	if err := apiserver.Apply(ctx, r.api.config, "deploy/crds"); err != nil {
		return err
	}
	if _, err := apiserver.ApplyYAML(ctx, r.api.config, []byte(servicesObjects)); err != nil {
		return err
	}
	c := &policyCluster{api: r.api, nodes: map[string]bool{}}
	if err := c.node(ctx, "w1", "10.60.1.2"); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.w1.StateDir(), "causeway", "kubeconfig"), r.api.kubeconfig(), 0o600); err != nil {
		return err
	}
	return r.ownProgram(ctx, r.w1, "causeway")
}

// announced reports whether w1 advertises a host route for the i-th Service.
func announced(i int) bool { return i%announcedOf == 0 }

// loadBalancerIP returns the address of the i-th Service.
func loadBalancerIP(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)})
}

func serviceName(i int) string { return fmt.Sprintf("service-%04d", i) }

// grow creates Services until there are count.
func (r *servicesRun) grow(ctx context.Context, count int) error {
	first := r.count
	err := abreast(count-first, func(i int) error { return r.create(ctx, first+i) })
	r.count = count
	return err
}

// create creates the i-th Service and its EndpointSlice.
func (r *servicesRun) create(ctx context.Context, i int) error {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: serviceName(i)}}
	s.Spec.Ports = []corev1.ServicePort{{Name: "http", Port: 80}}
	if announced(i) {
		s.Spec.Type, s.Spec.ExternalTrafficPolicy = corev1.ServiceTypeLoadBalancer, corev1.ServiceExternalTrafficPolicyLocal
		s.Spec.AllocateLoadBalancerNodePorts = ptr.To(false)
	}
	services := r.api.clients.Core.CoreV1().Services(serviceSpace)
	s, err := services.Create(ctx, s, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	if announced(i) {
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: loadBalancerIP(i).String()}}
		if _, err := services.UpdateStatus(ctx, s, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	e := &discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Name: serviceName(i), Labels: map[string]string{discoveryv1.LabelServiceName: serviceName(i)}}}
	e.AddressType = discoveryv1.AddressTypeIPv4
	e.Ports = []discoveryv1.EndpointPort{{Name: ptr.To("http"), Port: ptr.To[int32](8080)}}
	for k := range endpointsOf {
		node := otherNode((i + k) % 200)
		if announced(i) && k == 0 {
			node = "w1"
		}
		e.Endpoints = append(e.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{netip.AddrFrom4([4]byte{10, 128 + byte(k), byte(i >> 8), byte(i)}).String()}, NodeName: &node,
			Conditions: discoveryv1.EndpointConditions{Ready: ptr.To(true), Serving: ptr.To(true), Terminating: ptr.To(false)},
		})
	}
	_, err = r.api.clients.Core.DiscoveryV1().EndpointSlices(serviceSpace).Create(ctx, e, metav1.CreateOptions{})
	return err
}

// ready sets the Ready condition of the k-th endpoint of the i-th Service.
func (r *servicesRun) ready(ctx context.Context, i, k int, ready bool) error {
	slices := r.api.clients.Core.DiscoveryV1().EndpointSlices(serviceSpace)
	e, err := slices.Get(ctx, serviceName(i), metav1.GetOptions{})
	if err != nil {
		return err
	}
	e.Endpoints[k].Conditions.Ready = &ready
	_, err = slices.Update(ctx, e, metav1.UpdateOptions{})
	return err
}

// awaitRoutes waits until the ToR has exactly want host routes.
func (r *servicesRun) awaitRoutes(ctx context.Context, want int) error {
	return r.poll(ctx, lab.Slow(2*time.Minute), "the ToR has the Services", func() error {
		out, err := r.tor.Exec(ctx, "birdc", "show", "route", "where", "net.len", "=", "32", "count")
		if err == nil && !strings.Contains(out, fmt.Sprintf("\nTotal: %d of ", want)) {
			err = fmt.Errorf("want %d routes: %s", want, out)
		}
		return err
	})
}

// changes measures the CPU time that agent and speaker spend on one endpoint change, with count Services.
func (r *servicesRun) changes(ctx context.Context, count int) ([]*Figure, error) {
	if err := r.grow(ctx, count); err != nil {
		return nil, err
	}
	if st, err := r.w1.Daemon("agent").Status(ctx); err != nil {
		return nil, err
	} else if !st.Running {
		if err := r.w1.Start(ctx); err != nil {
			return nil, err
		}
	}
	all := count / announcedOf
	if err := r.awaitRoutes(ctx, all); err != nil {
		return nil, err
	}
	var out []*Figure
	for _, change := range []struct {
		name     string
		endpoint int // index in the EndpointSlice
		routes   int // routes that are withdrawn while the endpoint is not ready
	}{{"local", 0, 1}, {"remote", 1, 0}} {
		f := &Figure{Name: fmt.Sprintf("%s: CPU time, one %s endpoint changes", r.state(), change.name), Unit: "ms"}
		one := func(i int) error {
			for _, ready := range []bool{false, true} {
				want := all - change.routes
				if ready {
					want = all
				}
				if err := errors.Join(r.ready(ctx, i, change.endpoint, ready), r.awaitRoutes(ctx, want)); err != nil {
					return err
				}
			}
			return nil
		}
		for i := range r.size.changes / 10 { // warm-up
			if err := one(i * announcedOf); err != nil {
				return nil, err
			}
		}
		for i := range r.size.changes {
			before, err := r.cpuTime(ctx)
			if err == nil {
				err = one(i % all * announcedOf)
			}
			if err != nil {
				return nil, err
			}
			after, err := r.cpuTime(ctx)
			if err != nil {
				return nil, err
			}
			f.Each = append(f.Each, milliseconds(after-before)/2)
		}
		f.Value = median(f.Each)
		r.say("%s: %.2f ms", f.Name, f.Value)
		out = append(out, f)
	}
	return out, nil
}

// cpuTime returns the total CPU time of w1's agent and speaker.
func (r *servicesRun) cpuTime(ctx context.Context) (time.Duration, error) {
	pid, err := r.w1.Daemon("agent").PID(ctx)
	if err != nil {
		return 0, err
	}
	kids, err := children(pid)
	if err != nil {
		return 0, err
	}
	var sum time.Duration
	for _, p := range append(kids, pid) {
		t, err := exactCPUOf(p)
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

func (r *servicesRun) state() string {
	return fmt.Sprintf("%d Services × %d endpoints", r.count, endpointsOf)
}

func (r *servicesRun) memory(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(r.size.settle):
	}
	agent, speaker, err := usageOfNode(ctx, r.w1)
	if err != nil {
		return err
	}
	r.figure(&Figure{Name: r.state() + ": memory", Unit: "MB", Value: agent.pss + speaker.pss},
		&Figure{Name: "of it heap and stacks of the agent", Unit: "MB", Value: agent.anon},
		&Figure{Name: "largest resident set of the agent", Unit: "MB", Value: agent.peak})
	r.say("PSS %.0f MB, heap and stacks of the agent %.0f MB", agent.pss+speaker.pss, agent.anon)
	return nil
}

// starts measures the time from a cold start of the agent until the ToR has all Service routes.
func (r *servicesRun) starts(ctx context.Context) error {
	took := &Figure{Name: r.state() + ": start", Unit: "s"}
	cpu := &Figure{Name: "processor time of agent and speaker until then", Unit: "s"}
	for i := range max(3, r.size.pairs/2) {
		if err := r.w1.Daemon("agent").Kill(ctx); err != nil {
			return err
		}
		if err := r.awaitRoutes(ctx, 0); err != nil {
			return err
		}
		for _, kept := range []string{"started", "services.json"} {
			if err := os.RemoveAll(r.w1.Path("/run/causeway/" + kept)); err != nil {
				return err
			}
		}
		begin := time.Now()
		if err := r.w1.Start(ctx); err != nil {
			return err
		}
		if err := r.awaitRoutes(ctx, r.count/announcedOf); err != nil {
			return err
		}
		t := time.Since(begin)
		c, err := r.cpuTime(ctx)
		if err != nil {
			return err
		}
		took.Each, cpu.Each = append(took.Each, t.Seconds()), append(cpu.Each, c.Seconds())
		r.say("start %d: the ToR has all routes after %.2f s; CPU time %.2f s", i+1, t.Seconds(), c.Seconds())
	}
	took.Value, cpu.Value = median(took.Each), median(cpu.Each)
	r.figure(took, cpu)
	return nil
}
