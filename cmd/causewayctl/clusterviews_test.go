package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/ipam/audit"
)

// TestUnreachablePods runs nodes on a cluster in which node b has no peer, and node old has no routes command.
func TestUnreachablePods(t *testing.T) {
	settle := routeSettleTime
	t.Cleanup(func() { routeSettleTime = settle })
	routeSettleTime = 0
	blocks := map[string]netip.Prefix{"a": netip.MustParsePrefix("10.1.0.0/26"), "b": netip.MustParsePrefix("10.1.0.64/26"), "old": netip.MustParsePrefix("10.1.0.128/26")}
	var routeArrives atomic.Bool // after the next query
	var routes atomic.Pointer[status.RouteList]
	routes.Store(&status.RouteList{})
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b", "old"},
		Run: func(_ context.Context, node string, args []string) (string, error) {
			st := status.Status{Node: node, Version: "v2", Ready: true, Blocks: []netip.Prefix{blocks[node]}, Adverts: []netip.Prefix{blocks[node]}}
			if node != "b" {
				st.Peers = []status.Peer{{Address: netip.MustParseAddr("192.0.2.1"), State: "Established", Resource: "tor", Advertised: 1}}
			}
			var what any = st
			if args[1] == "routes" {
				if node == "old" {
					return "", errors.New(`unknown command "routes" for "causewayctl"`)
				}
				what = routes.Load()
				if routeArrives.Load() {
					routes.Store(&status.RouteList{Routes: []model.RouteReasons{{Prefix: blocks["b"], Kernel: &model.KernelRoute{Installed: true, Owner: "tunnel"}}}})
				}
			}
			text, err := json.Marshal(what)
			return string(text), err
		},
	}).Start(t)
	args := []string{"nodes", "--kubeconfig", kubeconfig, "--timeout", "5m"}

	out, err := run(args...)
	for _, want := range []string{
		"NOTE\nb | yes | v2 | 0 of 0 | 0 | 0 | 1 | IPv4 pods unreachable from a: the node has no BGP peer\na | yes | v2 | 1 of 1 | 0 | 0 | 0 | -\n",
		"\n\nRemedy | b | compare the node's labels", "\nRoutes not compared | old | the agent's release cannot list routes\n",
	} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("nodes: %v; lacks %q:\n%s", err, want, out)
		}
	}
	out, err = run(append(args, "--json")...)
	var got struct {
		UnreachablePods []struct{ Node, Remedy string }
	}
	if err != nil || json.Unmarshal([]byte(out), &got) != nil || len(got.UnreachablePods) != 1 || got.UnreachablePods[0].Node != "b" {
		t.Errorf("as JSON: %v\n%s", err, out)
	}
	routeArrives.Store(true)
	if out, err := run(args...); err != nil || strings.Contains(out, "unreachable") {
		t.Errorf("a block that was just claimed: %v\n%s", err, out)
	}
}

func TestPendingService(t *testing.T) {
	service := func(name string, ingress ...corev1.LoadBalancerIngress) corev1.Service {
		return corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}},
			Status:     corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: ingress}},
		}
	}
	pools := []v3.IPPool{{Spec: v3.IPPoolSpec{CIDR: "192.0.2.0/24", AllowedUses: []v3.IPPoolAllowedUse{v3.IPPoolAllowedUseLoadBalancer}}}}
	for _, x := range []struct {
		name  string
		pools []v3.IPPool
		want  string // the text after the table's heading
	}{
		{"web", nil, "\nPending | no IPPool has allowedUses [LoadBalancer]\nRemedy | create an IPPool"},
		{"web", pools, "\nPending | the controller's last event: no free address\n"},
		{"assigned", nil, ""},
		{"missing", nil, ""},
	} {
		kubeconfig := (&fleettest.Cluster{
			Nodes: []string{"a"}, Pools: x.pools, Events: []corev1.Event{{Reason: "LoadBalancerAddress", Message: "no free address"}},
			Services: []corev1.Service{service("web"), service("assigned", corev1.LoadBalancerIngress{IP: "192.0.2.1"})},
			Run:      func(context.Context, string, []string) (string, error) { return "[]", nil },
		}).Start(t)
		out, err := run("service", x.name, "--kubeconfig", kubeconfig, "--timeout", "5m")
		if _, rest, _ := strings.Cut(out, "\n"); err != nil || !strings.HasPrefix(rest, x.want) || x.want == "" && rest != "" {
			t.Errorf("service %s: %v\n%s", x.name, err, out)
		}
	}
}

func TestCounts(t *testing.T) {
	a4, a6, b4, b6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::2")
	nodeAt := map[netip.Addr]string{a4: "a", a6: "a"}
	for _, x := range [][2]string{
		{meshCell([]netip.Addr{a4}, nodeAt), "1 node"},
		{meshCell([]netip.Addr{a4, b6}, nodeAt), "2 nodes"},
		{meshCell([]netip.Addr{a4, a6, b4, b6}, nodeAt), "2 nodes, 4 sessions"},
		{unclaimedPercent(audit.Pool{Unclaimed: 100}), "100"},
		{unclaimedPercent(audit.Pool{Blocks: 4, Unclaimed: 100 - 400.0/1024}), "99.6"},
		{unclaimedPercent(audit.Pool{Blocks: 4, Unclaimed: 100}), ">99.9"}, // an IPv6 pool
		{unclaimedPercent(audit.Pool{Blocks: 4095, Unclaimed: 100.0 / 4096}), "<0.1"},
		{unclaimedPercent(audit.Pool{Blocks: 4}), "0"},
		{singularRoute("1 routes are not in the kernel"), "1 route is not in the kernel"},
		{singularRoute("11 routes are not in the kernel"), "11 routes are not in the kernel"},
		{singularRoute("192.0.2.1, wanted by 1 routes"), "192.0.2.1, wanted by 1 route"},
	} {
		if x[0] != x[1] {
			t.Errorf("got %q, want %q", x[0], x[1])
		}
	}
}
