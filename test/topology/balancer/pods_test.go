package balancer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// pod is an endpoint of both Services. Kubernetes learns of its changes by publish.
type pod struct {
	kubelab.Endpoint
	name    string
	sandbox *lab.Pod // nil in the host's network
	cutOff  bool     // its node has no uplink
	stop    func() error
}

func (p *pod) String() string { return p.name }

func (b *bed) newPod(n *lab.Node) *pod {
	b.podCount++
	return &pod{name: fmt.Sprint(n, "-", b.podCount), Endpoint: kubelab.Endpoint{Node: n.Name()}}
}

func (b *bed) addPod(t *testing.T, n *lab.Node) {
	p := b.newPod(n)
	uid, err := b.kube.CreatePod(b.labContext(), kubelab.NewPod(n.Name(), namespace, p.name))
	must(t, err)
	must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
	p.sandbox, err = n.AddPod(b.labContext(), p.name, lab.PodOptions{UID: uid})
	must(t, err)
	must(t, b.kube.SetRunning(b.labContext(), namespace, p.name, p.sandbox.Addresses))
	p.Addresses = []netip.Addr{p.sandbox.Address(false), p.sandbox.Address(true)}
	b.startServer(t, p, p.sandbox.Command)
}

func (b *bed) addHostPod(t *testing.T, n *lab.Node) {
	p := b.newPod(n)
	addresses := loopbacks(n)
	p.Addresses = addresses[:]
	b.startServer(t, p, n.Command)
}

func (b *bed) startServer(t *testing.T, p *pod, command func(context.Context, ...string) *exec.Cmd) {
	self, err := os.Executable()
	must(t, err)
	server := command(b.labContext(), self, serveCommand, p.name, p.Addresses[0].String(), p.Addresses[1].String())
	server.Stderr = os.Stderr
	in, err := server.StdinPipe()
	must(t, err)
	out, err := server.StdoutPipe()
	must(t, err)
	must(t, server.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	must(t, err)
	p.stop = func() error { return errors.Join(in.Close(), server.Wait()) }
	b.pods = append(b.pods, p)
}

func (b *bed) deletePods(t *testing.T, pods ...*pod) {
	for _, p := range pods {
		b.pods = slices.DeleteFunc(b.pods, func(other *pod) bool { return other == p })
		must(t, p.stop())
		if p.sandbox != nil {
			must(t, b.Node(p.Node).DeletePod(b.labContext(), p.name))
			must(t, b.kube.DeletePod(b.labContext(), namespace, p.name))
		}
	}
	b.publish(t)
}

func (b *bed) podsOn(n *lab.Node) []*pod {
	return slices.DeleteFunc(slices.Clone(b.pods), func(p *pod) bool { return p.Node != n.Name() })
}

func (b *bed) publish(t *testing.T) {
	var endpoints []kubelab.Endpoint
	for _, p := range b.pods {
		endpoints = append(endpoints, p.Endpoint)
	}
	for _, s := range b.services {
		must(t, b.kube.SetEndpoints(b.labContext(), s, endpoints))
	}
}
