package analysis

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// world is a cluster with records.
type world struct {
	*testing.T
	Cluster
	report flows.Report
	mode   DomainMode
}

// at is an end on a node.
type at struct {
	flows.End
	node string
}

var monday = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)

func newWorld(t *testing.T, objects ...string) *world {
	w := &world{T: t, mode: ExactDomains, report: flows.Report{Since: monday, Until: monday.Add(flows.Retention), Nodes: []string{"n1", "n2"}}}
	for _, name := range []string{"shop", "ops", "kube-system"} {
		objects = append(objects, "{apiVersion: v1, kind: Namespace, metadata: {name: "+name+"}}")
	}
	for _, n := range []string{"1", "2"} {
		objects = append(objects, "{apiVersion: v1, kind: Node, metadata: {name: n"+n+"}, status: {addresses: [{type: InternalIP, address: 192.168.0."+n+"}]}}")
	}
	for _, m := range w.parse(objects...) {
		switch release.RoleOf(m) {
		case release.Balancer:
			var s corev1.Service
			if err := m.Decode(&s); err != nil {
				t.Fatal(err)
			}
			service := NewService(&s)
			service.complete(&Service{})
			w.Services = append(w.Services, service)
			fallthrough
		case release.Template:
			w.Applications = append(w.Applications, release.Reduce(m.Key, m.Content))
		default:
			w.Objects = append(w.Objects, release.Reduce(m.Key, m.Content))
		}
	}
	w.HasApplications = true
	return w
}

func (w *world) parse(documents ...string) []file.Manifest {
	w.Helper()
	out, err := file.ParseManifests("test", []byte(strings.Join(documents, "\n---\n")), "shop", w.Options())
	if err != nil {
		w.Fatal(err)
	}
	for i := range out {
		if out[i], err = release.Normalize(out[i], "shop"); err != nil {
			w.Fatal(err)
		}
	}
	return out
}

func knp(name, spec string) string {
	return "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: " + name + "}, spec: {" + spec + "}}"
}

func calico(kind, name, spec string) string {
	return "{apiVersion: projectcalico.org/v3, kind: " + kind + ", metadata: {name: " + name + "}, spec: {" + spec + "}}"
}

func place(kind flows.Type, name, node, addresses string) at {
	x := at{flows.End{Identity: &flows.Identity{Type: kind, Name: name}}, node}
	for a := range strings.FieldsSeq(addresses) {
		x.Addresses = append(x.Addresses, netip.MustParseAddr(a))
	}
	return x
}

func public(addresses string) at { return place(flows.Network, flows.Public, "", addresses) }
func node(n string) at           { return place(flows.Node, "n"+n, "n"+n, "192.168.0."+n) }

func pod(title, node, addresses string, labels ...string) at {
	namespace, name, _ := strings.Cut(title, "/")
	x := place(flows.Workload, name, node, addresses)
	x.Namespace, x.Labels = namespace, map[string]string{}
	for _, l := range labels {
		key, value, _ := strings.Cut(l, "=")
		x.Labels[key] = value
	}
	return x
}

func web() at { return pod("shop/web", "n1", "10.0.1.1", "app=web") }
func db() at  { return pod("shop/db", "n2", "10.0.2.1", "app=db") }

func tcp(n uint16) flows.Port { return flows.Port{Protocol: model.ProtocolTCP, Number: n} }
func udp(n uint16) flows.Port { return flows.Port{Protocol: model.ProtocolUDP, Number: n} }

func unanswered(r *flows.Record)      { r.Answered, r.Established = false, 0 }
func midstream(r *flows.Record)       { r.Midstream = r.Started }
func deniedAtEgress(r *flows.Record)  { unanswered(r); r.Denied = true }
func deniedAtIngress(r *flows.Record) { unanswered(r); r.Denied = r.Reporter == flows.Dst }

// flow adds the records of five connections.
func (w *world) flow(from, to at, port flows.Port, edits ...func(*flows.Record)) {
	for _, r := range []flows.Record{{Node: from.node, Reporter: flows.Src}, {Node: to.node, Reporter: flows.Dst}} {
		r.Source, r.Dest, r.Port, r.IPv6 = from.End, to.End, port, to.Addresses[0].Is6()
		r.Started, r.Established, r.Answered, r.Last = 5, 5, true, monday.Add(time.Duration(len(w.report.Records))*time.Minute)
		for _, edit := range edits {
			edit(&r)
		}
		if r.Node != "" {
			if w.report.Records = append(w.report.Records, r); r.Denied {
				return
			}
		}
	}
}

func (w *world) running(pods ...at) {
	for _, p := range pods {
		w.Pods = append(w.Pods, Pod{Identity: *p.Identity, Node: p.node, Addresses: p.Addresses})
	}
}

// lines checks that each line has the text at the same index.
func (w *world) lines(got []string, want ...string) {
	w.Helper()
	if !slices.EqualFunc(got, want, strings.Contains) {
		w.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (w *world) previewOf(change Change, want ...string) *Outcome {
	w.Helper()
	o, err := Preview(&w.report, &w.Cluster, change)
	if err != nil {
		w.Fatal(err)
	}
	var got []string
	for i, findings := range [][]Finding{o.Denied, o.Allowed, o.Uncertain} {
		for _, f := range findings {
			got = append(got, fmt.Sprint([]Doubt{"denied", "allowed", f.Doubt}[i], " ", flowText(f.Source.Identity, f.Dest.Identity, f.Port), " ", f.Source.Addresses, f.Dest.Addresses, f.Connections, f.Decision))
		}
	}
	w.lines(slices.Concat(got, o.Warnings), want...)
	return o
}

func (w *world) preview(manifest string, want ...string) *Outcome {
	w.Helper()
	return w.previewOf(Change{Apply: w.parse(manifest)}, want...)
}
