package check_test

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
)

// BenchmarkLargeCluster checks 5,000 nodes with 150,000 pods. The time includes the fake server's. live-MB is the check's
// heap after it has read all blocks.
func BenchmarkLargeCluster(b *testing.B) {
	type object = map[string]any
	s := detecttest.NewServer(b, strings.Replace(detecttest.Fixture(b, "cluster", "manifest"), "10.244.0.0/16", "10.0.0.0/8", 1))
	add := func(apiVersion, kind string, metadata, spec, status object) {
		s.Add(&unstructured.Unstructured{Object: object{"apiVersion": apiVersion, "kind": kind, "metadata": metadata, "spec": spec, "status": status}})
	}
	for i := range 5000 {
		node, addr := fmt.Sprint("node", i), netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 0})
		add("v1", "Node", object{"name": node}, nil, nil)
		add("v1", "Pod", object{"name": node, "namespace": "kube-system", "labels": object{"k8s-app": "calico-node"}}, object{"nodeName": node, "hostNetwork": true},
			object{"conditions": []any{object{"type": "Ready", "status": "True"}}})
		name, cidr := strings.ReplaceAll(addr.String(), ".", "-")+"-26", addr.String()+"/26"
		allocations, attributes := make([]any, 64), []any{}
		for j := range 30 {
			pod := fmt.Sprint(node, "-", j)
			add("v1", "Pod", object{"name": pod, "uid": pod, "namespace": "default"}, object{"nodeName": node}, object{"podIPs": []any{object{"ip": addr.String()}}})
			allocations[j], addr = j, addr.Next()
			attributes = append(attributes, object{"handle_id": pod, "secondary": object{"node": node, "namespace": "default", "pod": pod}})
		}
		add("crd.projectcalico.org/v1", "IPAMBlock", object{"name": name},
			object{"cidr": cidr, "affinity": "host:" + node, "allocations": allocations, "attributes": attributes, "unallocated": []any{}, "strictAffinity": false}, nil)
	}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	before := heap()
	s.Before = func(resource string) {
		if resource == "blockaffinities" {
			b.ReportMetric(heap()-before, "live-MB")
		}
	}
	for b.Loop() {
		r, err := check.Run(b.Context(), s.Config, "kube-system")
		if err != nil || r.Blocked() || r.Pods != 150002 {
			b.Fatalf("%v, %+v", err, r)
		}
	}
}
