package gitops

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

const podTemplate = `---
apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: %s, annotations: {%s}}
spec:
  nodeName: %s
  terminationGracePeriodSeconds: 1
  containers: [{name: c, image: "registry.k8s.io/e2e-test-images/agnhost:2.66.1", args: [pause]}]
`

func (s *site) startPod(t *testing.T, namespace, name, node, annotations string) *cluster.Pod {
	t.Helper()
	poll.Succeeds(t, func() error {
		return s.Apply(t.Context(), fmt.Sprintf(podTemplate, name, namespace, annotations, node))
	})
	s.sh(t, "kubectl -n %s wait --for condition=Ready --timeout 90s pod/%s", namespace, name)
	pod, err := s.Pod(t.Context(), namespace, name)
	must(t, err)
	t.Cleanup(func() { pod.Close() })
	return pod
}

// probes sends packets between the racks: to a pod of each pool in use, and to a pod that the default-deny policy selects.
type probes struct {
	prober          traffic.Prober
	allowed, denied []*traffic.Probe
	sent, forbidden int
}

func (s *site) startProbes(t *testing.T) *probes {
	s.sh(t, "kubectl create namespace vault && kubectl label namespace vault isolated=true")
	client := s.startPod(t, "default", "client", "node1", "")
	p := &probes{}
	for _, pod := range []*cluster.Pod{
		s.startPod(t, "default", "web", "node3", ""),
		s.startPod(t, "default", "shop", "node4", `cni.projectcalico.org/ipv4pools: '["shop"]'`),
		s.startPod(t, "vault", "vault", "node4", ""),
	} {
		must(t, p.prober.ServeUDP(t.Context(), traffic.Server{At: pod, Port: 7000}))
		for _, address := range pod.Addrs {
			probe := &traffic.Probe{Mode: traffic.NewConnections, From: client, To: pod.Name, Target: netip.AddrPortFrom(address, 7000), Interval: 20 * time.Millisecond}
			if pod.Namespace == "vault" {
				probe.Interval = 5 * time.Millisecond
				p.denied = append(p.denied, probe)
			} else {
				p.allowed = append(p.allowed, probe)
			}
		}
	}
	must(t, p.prober.Start(t.Context(), p.allowed...))
	must(t, traffic.AwaitReplies(t.Context(), p.allowed...))
	for _, probe := range p.allowed {
		probe.Take(time.Now())
	}
	must(t, p.prober.Start(t.Context(), p.denied...))
	return p
}

// check fails if a packet was lost or has passed the policy since the last call.
func (p *probes) check(t *testing.T, step string) {
	t.Helper()
	now := time.Now()
	p.prober.Settle(t.Context(), now, 2*time.Second, p.allowed...)
	var faults []string
	for _, probe := range p.allowed {
		packets := probe.Take(now)
		p.sent += len(packets)
		if lost, outage := traffic.Loss(packets); lost > 0 {
			faults = append(faults, fmt.Sprintf("%s lost %d packets, for up to %s", probe, lost, outage))
		}
	}
	for _, probe := range p.denied {
		packets := probe.Take(now)
		p.forbidden += len(packets)
		if dropped, _ := traffic.OneWayLoss(packets); dropped < len(packets) {
			faults = append(faults, fmt.Sprintf("%s passed the policy with %d packets", probe, len(packets)-dropped))
		}
	}
	if len(faults) > 0 {
		t.Errorf("%s: %s", step, strings.Join(faults, "; "))
	}
}
