package docs_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	ipamfile "github.com/causeway-net/causeway/ipam/file"
)

// merged returns the base object of a kind with a JSON merge patch applied.
func merged(t *testing.T, kind, patch string) map[string]any {
	t.Helper()
	base := map[string]any{}
	decode(t, bases[kind], &base)
	base["apiVersion"], base["kind"] = v3.SchemeGroupVersion.String(), kind
	return mergedInto(t, base, patch)
}

func mergedInto(t *testing.T, base map[string]any, patch string) map[string]any {
	t.Helper()
	p := map[string]any{}
	decode(t, cmp.Or(patch, "{}"), &p)
	return merge(base, p).(map[string]any)
}

// merge applies a JSON merge patch (RFC 7386, section 2) without modifying its arguments.
func merge(target, patch any) any {
	p, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	out := map[string]any{}
	if t, ok := target.(map[string]any); ok {
		for k, v := range t {
			out[k] = v
		}
	}
	for k, v := range p {
		if v == nil {
			delete(out, k)
		} else {
			out[k] = merge(out[k], v)
		}
	}
	return out
}

func decode(t *testing.T, text string, into any) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// outcome returns the effect of an object and the problems that it causes. The effect is the desired speaker state for
// BGP kinds, the parsed block for an IPAMBlock, and the snapshot for other kinds.
func outcome(t *testing.T, kind string, object map[string]any) (out []any, problems []model.Problem) {
	t.Helper()
	for _, node := range []string{"n1", "n2", "n3"} {
		opt := watch.Options{Node: node, NamespaceLabels: true, Policy: true}
		all := objects(t, kind, object, opt)
		snap := watch.Build(watch.Input{Objects: all}, opt)
		out = append(out, policyOf(all, opt))
		speaker, more := bgp.Desired(bgp.Input{Gateways: gateways,
			Snapshot: snap, Node: node, Addresses: map[string][]netip.Addr{"dummy0": {netip.MustParseAddr("198.51.100.7")}},
			Routers: map[string]bgp.Router{"eth0": {Addr: netip.MustParseAddr("fe80::1%eth0")}, "eth1": {Addr: netip.MustParseAddr("fe80::1%eth1")}},
			Workloads: bgp.PeeringWorkloads(snap, node, func() []model.Workload {
				return []model.Workload{{Name: "prod/router", Interface: "cali1", Addresses: []netip.Addr{netip.MustParseAddr("10.244.0.1"), netip.MustParseAddr("fd00:244::1")}}}
			}),
		})
		if kind == v3.KindIPPool { // a changed pool may no longer contain the test's block
			more = slices.DeleteFunc(more, func(p model.Problem) bool { return p.Object.Kind == v3.KindIPAMBlock })
		}
		problems = append(append(problems, snap.Problems...), more...)
		snap.Problems = nil
		if kind == v3.KindBGPConfiguration || kind == v3.KindBGPPeer || kind == v3.KindBGPFilter {
			out = append(out, speaker, bgp.PeerRoutes(snap, node), snap.BGP.Services.Aggregates(), snap.BGP.RoutePriority4, snap.BGP.RoutePriority6) // the priorities go to felix/routing/route.Table.SetMetric
		} else {
			out = append(out, show(snap))
		}
	}
	if kind == v3.KindIPAMBlock {
		out = append(out, blocks(t, object)...)
	}
	return out, problems
}

// policyOf returns the policy engine's input for the objects, plus one pod that requests extra source addresses.
func policyOf(objects []watch.Sourced, opt watch.Options) []string {
	p := watch.NewPolicies(opt, nil, func() {})
	for _, o := range objects {
		if o.Valid() {
			p.Set(o.Object)
		}
	}
	p.SetPod(&watch.Pod{Namespace: "prod", Name: "p", UID: "u", AllowedSources: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}})
	p.SetPending(nil)
	memory := watch.NewPolicyMemory()
	if err := memory.Keep(p.Take()); err != nil {
		return []string{err.Error()}
	}
	var out []string
	for _, line := range memory.Lines() {
		out = append(out, string(line))
	}
	slices.Sort(out)
	return append(out, p.LeakGrace().String()) // for ipam.Config
}

// show formats a snapshot for comparison. Selectors are pointers, so it prints their text.
func show(s *model.Snapshot) string {
	var b strings.Builder
	for _, p := range s.Pools {
		ns := "all()"
		if p.NamespaceSelector != nil {
			ns = p.NamespaceSelector.String()
		}
		fmt.Fprint(&b, p.Name, p.CIDR, p.BlockSize, p.NodeSelector.String(), ns, p.IPIPMode, p.VXLANMode, p.NATOutgoing,
			p.Disabled, p.DisableBGPExport, p.Manual, p.AllowedUses, "\n")
	}
	fmt.Fprintln(&b, s.Blocks, s.Reservations, s.IPAM, s.Felix, s.BFD, s.DNSServers)
	fmt.Fprintln(&b, dataplane.OutgoingNAT(s, false), dataplane.OutgoingNAT(s, true))
	return b.String()
}

// objects returns the object under test with the fixtures in world. It adds a pool and a block unless the object is of
// that kind, so that there is a route to advertise.
func objects(t *testing.T, kind string, object map[string]any, opt watch.Options) []watch.Sourced {
	t.Helper()
	var all []map[string]any
	decode(t, world, &all)
	for _, k := range []string{v3.KindIPPool, v3.KindIPAMBlock} {
		patch := ""
		if kind == v3.KindFelixConfiguration && k == v3.KindIPPool {
			patch = `{spec: {natOutgoing: true}}`
		}
		if k != kind {
			all = append(all, merged(t, k, patch))
		}
	}
	const (
		accepts = `{spec: {importV4: [{action: Accept}]}}`
		pods    = `{spec: {peerIP: null, asNumber: 65200, localWorkloadSelector: "all()", filters: [f]}}`
	)
	spec, _ := object["spec"].(map[string]any)
	switch { // these kinds have an effect only in combination
	case spec["localWorkloadPeeringIPV4"] != nil || spec["localWorkloadPeeringIPV6"] != nil:
		all = append(all, merged(t, v3.KindBGPPeer, pods), merged(t, v3.KindBGPFilter, accepts))
	case spec["localWorkloadSelector"] != nil:
		all = append(all, merged(t, v3.KindBGPConfiguration, "{spec: {localWorkloadPeeringIPV4: 169.254.0.179}}"), merged(t, v3.KindBGPFilter, accepts))
	case kind == v3.KindBGPPeer:
		all = append(all, merged(t, v3.KindBGPFilter, ""))
	case kind == v3.KindBGPFilter:
		all = append(all, merged(t, v3.KindBGPPeer, "{spec: {filters: [f]}}"))
	}
	var out []watch.Sourced
	for _, o := range append(all, object) {
		text, err := yaml.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		var into metav1.Object
		switch k := o["kind"].(string); k {
		case watch.KindNode:
			into = &corev1.Node{}
		case watch.KindSecret:
			into = &corev1.Secret{}
		default:
			into = reflect.New(types[k]).Interface().(metav1.Object)
		}
		decode(t, string(text), into)
		out = append(out, watch.Sourced{Object: watch.Check(into, opt), Source: "test"})
	}
	return out
}

// blocks returns the block that ipam parses from a manifest. It keeps only the sequence number of the revision, because
// the rest is a checksum of the file.
func blocks(t *testing.T, object map[string]any) []any {
	t.Helper()
	dir := t.TempDir()
	text, err := yaml.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	store, err := ipamfile.New(ipamfile.Config{Dir: dir, Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	name := object["metadata"].(map[string]any)["name"].(string)
	if err := os.WriteFile(filepath.Join(dir, "ipam", "blocks", name+".yaml"), text, 0o644); err != nil {
		t.Fatal(err)
	}
	list, err := ipam.Collect(store.List(context.Background(), ipam.Query{}))
	if err != nil {
		t.Fatal(err)
	}
	var out []any
	for _, b := range list {
		c := ipam.Block(*b)
		c.Revision, _, _ = strings.Cut(c.Revision, ".")
		out = append(out, c)
	}
	return out
}

// gateways are the sample node's default gateways.
var gateways = []bgp.Gateway{
	{Addr: netip.MustParseAddr("192.0.2.254"), NodeLink: true},
	{Addr: netip.MustParseAddr("fe80::1%eth0"), NodeLink: true, IPv6: true},
}
