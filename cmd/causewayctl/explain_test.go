package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/explain"
)

// hops fakes the hop command: node a forwards the packet, b denies it, and "gone" does not respond.
func hops(_ context.Context, node string, args []string) (string, error) {
	v, err := url.ParseQuery(args[1])
	if err != nil || args[0] != "hop" || node == "gone" {
		return "", errors.New("no agent answers")
	}
	q, err := explain.ParseHopRequest(v)
	if err != nil {
		return "", err
	}
	h := explain.Hop{Node: node, In: "cali1", Out: "eth0"}
	h.Pass("route", "10.1.0.8/29 via 192.0.2.2 dev eth0")
	switch {
	case q.Reply:
		h.End = "Pod shop/web"
	case node == "a" && q.Port == 5432:
		h.Next = &explain.Next{Addr: netip.MustParseAddr("192.0.2.2"), Node: "b"}
	case node == "a":
		h.Next = &explain.Next{Addr: netip.MustParseAddr("192.0.2.3"), Node: "gone"}
	default:
		h.Stop("policy", "a policy must allow it", "workload ingress of Pod shop/db denies")
	}
	text, err := json.Marshal(h)
	return string(text), err
}

// TestExplain checks that explain combines the results of two nodes and prints the findings first.
func TestExplain(t *testing.T) {
	pod := func(name, node, ip string) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: ip}}}}
	}
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b", "gone"},
		Pods:  []corev1.Pod{pod("web", "a", "10.1.0.1"), pod("db", "b", "10.1.0.9"), pod("lost", "gone", "10.1.0.17")},
		Run:   hops,
	}).Start(t)
	for args, want := range map[string][]string{
		"explain shop/web shop/db:5432": {
			"TCP 10.1.0.1 > 10.1.0.9:5432: does not arrive", "On b workload ingress of Pod shop/db denies. Remedy: a policy must allow it", "DIRECTION | NODE | WHERE | VERDICT | WHY",
			"request | a | route | passes | 10.1.0.8/29 via 192.0.2.2 dev eth0", "request | b | route | passes", "request | b | policy | stops | workload ingress",
		},
		"explain shop/web shop/lost": {
			"ping 10.1.0.1 > 10.1.0.17: uncertain: node gone: no agent answers", "DIRECTION", "request | a | route | passes", "request | - | - | not checked | node gone: no agent answers",
			"reply | a | route | passes", "reply | a | to | passes | Pod shop/web",
		},
	} {
		out, err := run(append(strings.Fields(args), "--kubeconfig", kubeconfig, "--timeout", "5m")...)
		if err != nil {
			t.Errorf("%s: %v", args, err)
		}
		lines := strings.Split(strings.TrimSpace(out), "\n")
		ok := len(lines) == len(want)
		for i := range min(len(lines), len(want)) {
			ok = ok && strings.HasPrefix(lines[i], want[i])
		}
		if !ok {
			t.Errorf("%s prints\n%s\nwant\n%s", args, out, strings.Join(want, "\n"))
		}
	}
	for args, want := range map[string]string{
		"explain shop/web shop/db:http":               "a number from 1 to 65535",
		"explain shop/web shop/db:80 --protocol none": "must be tcp",
		"explain shop/web shop/nobody":                "shop/nobody: no pod, Service or node",
		"explain shop/nobody shop/web":                "shop/nobody: no pod, Service or node",
		"explain shop/web fd00::1":                    "no IP family in common",
		"explain shop/web":                            "accepts 2 arg",
	} {
		if _, err := run(append(strings.Fields(args), "--kubeconfig", kubeconfig, "--timeout", "5m")...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

// TestExplainService checks that the verdict mentions backend selection only if a backend is unreachable.
func TestExplainService(t *testing.T) {
	for verdict, want := range map[explain.Verdict]string{explain.Unknown: "passes all checked steps", explain.Stops: "depends on the selected backend"} {
		var b strings.Builder
		printExplained(&b, []*explain.Answer{{Verdict: explain.Unknown, Trips: []explain.Trip{{Request: &explain.Path{Verdict: explain.Passes}}, {Request: &explain.Path{Verdict: verdict}}}}})
		if first, _, _ := strings.Cut(b.String(), "\n"); !strings.HasSuffix(first, want) {
			t.Errorf("%q, want %q", first, want)
		}
	}
}
