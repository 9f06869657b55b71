package main

import (
	"context"
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// TestPersistentAddresses has a machine that migrates from a to b, and a replica without a pod.
func TestPersistentAddresses(t *testing.T) {
	holder := func(node string) map[string]string {
		return map[string]string{"node": node, "namespace": "shop", "pod": "launcher-" + node, "vmi-name": "vm"}
	}
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b"},
		Run: func(_ context.Context, node string, args []string) (string, error) {
			var response any = status.Status{
				Node: node, Pools: []status.Pool{{Name: "p", CIDR: netip.MustParsePrefix("10.1.0.0/29")}},
				Endpoints: []model.Endpoint{{
					Namespace: "shop", Pod: "launcher-" + node, HostInterface: "cali1", Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")},
					Owner: model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm"}, Standby: node == "b",
				}},
			}
			if args[0] == "hop" {
				response = explain.Hop{Node: node, Steps: []explain.Step{{Verdict: explain.Stops, What: "the trace begins"}}}
			}
			text, err := json.Marshal(response)
			return string(text), err
		},
		Pods: []corev1.Pod{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "launcher-b", OwnerReferences: []metav1.OwnerReference{{Kind: "VirtualMachineInstance", Controller: new(true)}}},
			Spec:       corev1.PodSpec{NodeName: "b"}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.1.0.1"}}},
		}},
		Blocks: []v3.IPAMBlock{{Spec: v3.IPAMBlockSpec{
			CIDR: "10.1.0.0/30", Allocations: []*int{nil, new(0), new(1), nil}, Unallocated: []int{0, 3},
			Attributes: []v3.AllocationAttribute{
				{HandleID: new("net.vmi.shop.vm"), ActiveOwnerAttrs: holder("a"), AlternateOwnerAttrs: holder("b")},
				{HandleID: new("net.sts.shop.db-0")},
			},
		}}},
	}).Start(t)
	for args, want := range map[string]string{
		"ipam check --settle 0s":            "p keeps 1 address for absent workloads",
		"ipam show":                         "10.1.0.1 | VirtualMachine shop/vm | launcher-a on a | launcher-b on b",
		"ipam show shop/db-0":               "ALTERNATE\n10.1.0.2 | StatefulSet replica shop/db-0 | absent | -",
		"ipam show other":                   "No persistent address",
		"ipam release 10.1.0.1":             "error: 10.1.0.1 of VirtualMachine shop/vm is held by the pod launcher-a on a",
		"ipam release 10.1.0.3":             "error: 10.1.0.3 is not a persistent address",
		"ipam release shop":                 `error: "shop" is not an IP address`,
		"addresses":                         "shop/launcher-b | cali1 | VirtualMachine/vm, standby",
		"explain shop/launcher-b 192.0.2.1": "(from VirtualMachine shop/vm): does not arrive\nOn a the trace begins",
		"explain shop/vm 10.1.0.2:80":       "10.1.0.2 is kept for StatefulSet replica shop/db-0, which has no pod",
		"explain shop/db-0 shop/vm":         "error: shop/db-0: the address is kept for",
	} {
		out, err := run(append(strings.Fields(args), "--kubeconfig", kubeconfig, "--timeout", "5m")...)
		if err != nil {
			out = "error: " + err.Error()
		}
		if !strings.Contains(out, want) {
			t.Errorf("%s lacks %q:\n%s", args, want, out)
		}
	}
}
