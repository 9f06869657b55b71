package connectivity

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// TestPairs checks that every pod sends and receives, that every pod sends to another rack, and that the work is linear.
func TestPairs(t *testing.T) {
	for _, racks := range [][]int{{2}, {2, 2}, {9}, {1, 400}, {1, 1, 1, 1, 1, 1, 1, 1, 1}, {40, 3, 1, 40, 17}} {
		var pods []*pod
		for rack, size := range racks {
			for range size {
				pods = append(pods, &pod{group: fmt.Sprint(rack)})
			}
		}
		sent, received, crosses, seen := map[*pod]int{}, map[*pod]int{}, map[*pod]bool{}, map[[2]*pod]bool{}
		for _, p := range pairs(pods) {
			if p[0] == p[1] || seen[p] {
				t.Errorf("%v: a pod sends to itself, or a pair is repeated", racks)
			}
			sent[p[0]]++
			received[p[1]]++
			seen[p], crosses[p[0]] = true, crosses[p[0]] || p[0].group != p[1].group
		}
		for i, p := range pods {
			if sent[p] == 0 || sent[p] > 3 || received[p] == 0 || crosses[p] != (len(racks) > 1) {
				t.Errorf("%v: pod %d sends to %d and receives from %d pods; other rack: %v", racks, i, sent[p], received[p], crosses[p])
			}
		}
	}
}

// TestCauses fails the checks to node b of three nodes, and expects a single failure with the right cause.
func TestCauses(t *testing.T) {
	router := netip.MustParseAddr("192.0.2.254")
	stop := func(place, what string) *explain.Path {
		return &explain.Path{Legs: []explain.Leg{{Hop: &explain.Hop{Node: "b", Steps: []explain.Step{{Place: place, What: what, Verdict: explain.Stops}}}}}}
	}
	tunnel := func(outer *explain.Path) *explain.Path {
		next := &explain.Next{Tunnel: &explain.Tunnel{Device: "vxlan.calico", Outer: explain.Packet{Protocol: model.ProtocolUDP, Port: 4789}}}
		return &explain.Path{Legs: []explain.Leg{{Hop: &explain.Hop{Next: next}}, {Tunnel: outer}}}
	}
	for _, x := range []struct {
		result probe.Result
		path   *explain.Path
		change func(*status.Status)
		want   string
	}{
		{result: probe.Result{Reporter: router}, want: "router lacks pod routes [b] the router 192.0.2.254 reports"},
		{result: probe.Result{Trace: probe.Trace{Hops: []netip.Addr{router}}}, want: "router lacks pod routes [b] packets to its pods are lost at or after the router 192.0.2.254"},
		{result: probe.Result{TCP: true, UDP: 5}, want: "packets lost [b] a route to its pods exists, but packets are lost on the way (TCP passes, and 5 of 8"},
		{want: "packets lost [a c] packets leave the node"},
		{path: &explain.Path{Legs: []explain.Leg{{Hop: &explain.Hop{Node: "b", Steps: []explain.Step{{Place: "route", What: "a foreign ip rule", Verdict: explain.Unknown}}}}}},
			want: "packets lost [a c] packets leave the node, and the next hop does not respond; on b, a foreign ip rule"},
		{change: func(st *status.Status) { st.Adverts = nil }, want: "no route [b] the node does not advertise"},
		{change: func(st *status.Status) {
			st.Peers = []status.Peer{{Address: router, Resource: "tor", State: "Active", Error: "bad peer AS"}}
		}, want: "no route [b] the BGP session with 192.0.2.254 (tor) is down: bad peer AS"},
		{path: stop("policy", "ingress of causeway-test-x7k2p/probe-1 denies"), want: "denied by policy [b] ingress of causeway-test-*/probe denies"},
		{path: stop("firewall", "chain FORWARD drops it"), want: "host firewall [b] chain FORWARD"},
		{path: tunnel(stop("firewall", "chain INPUT drops it")), want: "tunnel blocked [b] the encapsulated packet is blocked: chain INPUT"},
		{path: tunnel(&explain.Path{}), want: "tunnel blocked [a c] packets through vxlan.calico are lost between the nodes: allow UDP port 4789"},
		{result: probe.Result{TCP: true, UDP: probe.Flows, MTU: 1500, Largest: 1400, Reporter: router}, want: "path MTU [a c] the pods' MTU is 1500, but the largest packet that passes has 1400 bytes; 192.0.2.254"},
		{result: probe.Result{TCP: true, UDP: probe.Flows, MTU: 9000, Largest: 1500}, change: func(st *status.Status) { st.MTU = 1500 }, want: "path MTU [b] "},
	} {
		w, nodes := &workload{}, map[string]*node{}
		for i, name := range []string{"a", "b", "c"} {
			block := netip.MustParsePrefix(fmt.Sprintf("10.0.%d.0/26", i))
			w.pods = append(w.pods, &pod{node: name, addrs: []netip.Addr{block.Addr()}})
			nodes[name] = &node{status: status.Status{
				Adverts: []netip.Prefix{block}, Network: &status.Network{Addresses: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", i+1))}},
			}}
		}
		if x.change != nil {
			x.change(&nodes["b"].status)
		}
		checks := plan(w, []Family{IPv4})
		for _, c := range checks {
			if c.Result = (probe.Result{TCP: true, UDP: probe.Flows}); c.to.node == "b" && (c.kind == PodToPod || x.result.MTU == 0) {
				c.Result = x.result
			}
		}
		e, r := newEvidence(nodes, checks), &Report{}
		for _, c := range checks {
			e.answers[c] = &explain.Answer{Trips: []explain.Trip{{Request: x.path}}}
		}
		if e.addTo(r, checks); len(r.Failures) != 1 {
			t.Errorf("want %q, got %+v", x.want, r.Failures)
		} else if f := r.Failures[0]; !strings.HasPrefix(fmt.Sprintf("%s %v %s: %s", f.Verdict, f.Nodes, f.Cause, f.Remedy), x.want) || f.Remedy == "" {
			t.Errorf("want %q, got %+v", x.want, f)
		}
	}
}

func TestDiagnoseStart(t *testing.T) {
	sandbox := corev1.Event{Reason: "FailedCreatePodSandBox", Message: `sandbox "` + strings.Repeat("a", 64) + `": no plugin`}
	old := corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{Message: `causewayctl: unknown command "probe"`},
	}}}}
	for want, got := range map[string]diagnosis{
		"no address: the pod gets no address: pool is full":                            diagnoseStart(corev1.PodStatus{}, []corev1.Event{sandbox, {Reason: "FailedAddress", Message: "assign " + strings.Repeat("a", 64) + "/eth0: pool is full"}}),
		"pod not started: the pod does not start: FailedCreatePodSandBox: sandbox: no": diagnoseStart(corev1.PodStatus{}, []corev1.Event{sandbox}),
		"pod not started: the pod does not start: too many pods":                       diagnoseStart(corev1.PodStatus{Message: "too many pods"}, nil),
		"pod not started: the pod did not start in time":                               diagnoseStart(corev1.PodStatus{}, nil),
		"not tested: the agent's release":                                              diagnoseStart(old, nil),
	} {
		if !strings.HasPrefix(string(got.verdict)+": "+got.cause, want) {
			t.Errorf("want %q, got %+v", want, got)
		}
	}
}

// TestCannotStart checks the results for which no namespace is created. The fake API server has none.
func TestCannotStart(t *testing.T) {
	for _, x := range []struct {
		cluster        fleettest.Cluster
		selector, want string
	}{
		{cluster: fleettest.Cluster{Forbidden: true}, want: "cluster administrator"},
		{selector: "rack=7", want: "no node is selected"},
		{selector: "a b", want: `--selector "a b"`},
		{cluster: fleettest.Cluster{Pod: func(string, *corev1.Pod) bool { return false }}, want: "no agent: a, b\nCause\tthe node has no agent pod"},
	} {
		x.cluster.Nodes = []string{"a", "b"}
		f, err := fleet.Open(fleet.Config{Kubeconfig: x.cluster.Start(t), Namespace: "kube-system", Each: time.Minute}, "test")
		if err != nil {
			t.Fatal(err)
		}
		r, err := Run(t.Context(), f, Config{Selector: x.selector, StartTimeout: time.Minute})
		var out strings.Builder
		if r.Print(&out); r.Passed || !strings.Contains(fmt.Sprint(err, out.String()), x.want) {
			t.Errorf("want %q, got %v\n%s", x.want, err, &out)
		}
	}
}
