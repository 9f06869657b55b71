package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// The synthetic week of the preview. Every workload has a policy, calls five others, DNS and outside addresses, and is
// probed by kubelet. It is rolled out once a day, onto random nodes that reuse their addresses.
const (
	weekWorkloads  = 500
	weekNamespaces = 50
	weekReplicas   = 3
	weekNodes      = 50
	weekCalls      = 5
	weekDays       = 7
	weekDNS        = 0 // the workload that serves DNS

	dayMillis = flows.Millis(24 * time.Hour / time.Millisecond)
	weekStart = 20000 * dayMillis
)

// weekChange selects all pods, and denies exactly the calls to one namespace.
const weekChange = `{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: change}, spec: {order: 1,
  egress: [{action: Deny, destination: {namespaceSelector: kubernetes.io/metadata.name == 'ns7'}}]}}`

type weekPod struct {
	flows.Lease
	identity *flows.Identity
	node     int // -1 outside the cluster
}

type week struct {
	segments [weekNodes][weekDays]*flows.Segment
	pods     [weekWorkloads][]weekPod
	cluster  analysis.Cluster
}

func callee(workload, call int) int { return (workload + 37*call) % weekWorkloads }

func weekNamespace(workload int) string { return fmt.Sprint("ns", workload%weekNamespaces) }

// newWeek returns the agents' responses and the cluster.
func newWeek() (lines [][]byte, cluster *analysis.Cluster, err error) {
	w := &week{}
	var nodes [weekNodes]weekPod
	for n := range nodes {
		id := &flows.Identity{Type: flows.Node, Name: fmt.Sprint("node", n)}
		for d := range flows.Millis(weekDays) {
			w.segments[n][d] = &flows.Segment{
				Node: id.Name, From: weekStart + d*dayMillis, To: weekStart + (d+1)*dayMillis, Pools: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")},
				Identities: map[flows.ID]*flows.Identity{}, Verdicts: map[flows.ID]*flows.Verdict{},
			}
		}
		nodes[n] = w.lease(id, n, [4]byte{192, 168, 0, byte(n + 1)}, weekStart, weekStart+weekDays*dayMillis)
	}
	w.rollOut()
	for i, pods := range w.pods {
		for _, from := range pods {
			for call := 1; call <= weekCalls; call++ {
				for _, to := range w.pods[callee(i, call)] {
					w.connect(from, to, model.ProtocolTCP, 8080, callee(i, call))
				}
			}
			for _, to := range w.pods[weekDNS] {
				w.connect(from, to, model.ProtocolUDP, 53, weekDNS)
			}
			for a := range byte(4) {
				w.connect(from, weekPod{flows.Lease{Addr: netip.AddrFrom4([4]byte{198, 51, 100, byte(i) + a}), To: from.To}, nil, -1}, model.ProtocolTCP, 443, -1)
			}
			w.connect(nodes[from.node], from, model.ProtocolTCP, 8081, -1)
		}
	}
	for _, ofNode := range w.segments {
		for _, s := range ofNode {
			lines = append(lines, s.Line())
		}
	}
	c := w.cluster
	c.Objects, err = file.ParseManifests("week", weekManifests(), "", c.Options())
	return lines, &c, err
}

func (w *week) rollOut() {
	random := rand.New(rand.NewPCG(1, 1))
	var busyUntil [weekNodes][128]flows.Millis
	var next [weekNodes]int
	for day := range flows.Millis(weekDays + 1) {
		for i := range w.pods {
			name, from := fmt.Sprint("app", i), weekStart+(day-1)*dayMillis+flows.Millis(i+1)*dayMillis/(weekWorkloads+1)
			id := &flows.Identity{
				Type: flows.Workload, Namespace: weekNamespace(i), Name: name, ServiceAccount: name, Ports: []model.EndpointPort{{Name: "http", Protocol: model.ProtocolTCP, Port: 8080}},
				Labels: map[string]string{"app": name, "app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/version": fmt.Sprint("1.", day), "pod-template-hash": fmt.Sprint(random.Uint32())},
			}
			for range weekReplicas {
				n := random.IntN(weekNodes)
				for busyUntil[n][next[n]] >= from {
					next[n] = (next[n] + 1) % len(busyUntil[n])
				}
				busyUntil[n][next[n]] = from + dayMillis
				p := w.lease(id, n, [4]byte{10, 0, byte(n), byte(next[n])}, from, from+dayMillis)
				if w.pods[i] = append(w.pods[i], p); day == weekDays {
					w.cluster.Pods = append(w.cluster.Pods, analysis.Pod{Identity: *id, Node: w.segments[n][0].Node, Addresses: []netip.Addr{p.Addr}})
				}
			}
		}
	}
}

func (w *week) lease(id *flows.Identity, node int, addr [4]byte, from, to flows.Millis) weekPod {
	p := weekPod{flows.Lease{Addr: netip.AddrFrom4(addr), ID: flows.IDOf(id), From: from, To: to}, id, node}
	for _, s := range w.segments[node] {
		if l := (flows.Lease{Addr: p.Addr, ID: p.ID, From: from, To: min(to, s.To)}); from < s.To && to > s.From {
			s.Identities[p.ID], s.Leases = id, append(s.Leases, l)
		}
	}
	return p
}

// connect adds the rows of both nodes for the time in which both ends exist. service is a workload, or -1.
func (w *week) connect(from, to weekPod, protocol uint8, port uint16, service int) {
	for i, node := range []int{from.node, to.node} {
		if node < 0 || i == 1 && node == from.node || from.To <= to.From || to.To <= from.From {
			continue
		}
		key, verdict := flows.Key{Source: from.Addr, Dest: to.Addr, Port: flows.Port{Protocol: protocol, Number: port}}, &flows.Verdict{}
		decide := func(place string, id *flows.Identity) {
			if from.identity.Type == flows.Workload {
				verdict.Decisions = append(verdict.Decisions, flows.Decision{Place: place, Egress: place == flows.WorkloadEgress, Reason: flows.ByRule,
					Tier: model.TierDefault, Policy: model.PolicyID{Kind: model.PolicyKubernetes, Namespace: id.Namespace, Name: id.Name}})
			}
		}
		if node == from.node {
			if key.SourceID = from.ID; service >= 0 {
				key.Service = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 96, byte(service >> 8), byte(service)}), port)
			}
			decide(flows.WorkloadEgress, from.identity)
		}
		if node == to.node {
			key.DestID = to.ID
			decide(flows.WorkloadIngress, to.identity)
		}
		key.Verdict = flows.IDOf(verdict)
		for _, s := range w.segments[node] {
			if first, last := max(from.From, to.From, s.From)+1, min(from.To, to.To, s.To)-1; first < last {
				n := 1 + uint64(last-first)/10_000
				row := flows.Row{Key: key, First: first, Owned: last, Last: last}
				row.Answered = true
				row.Counters = flows.Counters{Started: n, Completed: n, Established: n, Packets: 7 * n, Bytes: 913 * n, ReplyPackets: 9 * n, ReplyBytes: 5171 * n}
				s.Verdicts[key.Verdict], s.Rows = verdict, append(s.Rows, row)
			}
		}
	}
}

func weekManifests() (out []byte) {
	peer := func(i int) string {
		return fmt.Sprintf("{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %s}}, podSelector: {matchLabels: {app: app%d}}}", weekNamespace(i), i)
	}
	for i := range weekNamespaces {
		out = fmt.Appendf(out, "---\n{apiVersion: v1, kind: Namespace, metadata: {name: %s}}\n", weekNamespace(i))
	}
	for i := range weekNodes {
		out = fmt.Appendf(out, "---\n{apiVersion: v1, kind: Node, metadata: {name: node%d}, status: {addresses: [{type: InternalIP, address: 192.168.0.%d}]}}\n", i, i+1)
	}
	for i := range weekWorkloads {
		var callers, callees []string
		for call := 1; call <= weekCalls; call++ {
			callers, callees = append(callers, peer(callee(i, weekWorkloads-call))), append(callees, peer(callee(i, call)))
		}
		out = fmt.Appendf(out, `---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: app%d, namespace: %s}, spec: {podSelector: {matchLabels: {app: app%[1]d}},
  ingress: [{from: [%[3]s], ports: [{port: http}]}, {from: [{namespaceSelector: {}}], ports: [{port: 53, protocol: UDP}]}],
  egress: [{to: [%s], ports: [{port: 8080}]}, {to: [%s], ports: [{port: 53, protocol: UDP}]}, {to: [{ipBlock: {cidr: 198.51.100.0/24}}]}]}}
`, i, weekNamespace(i), strings.Join(callers, ", "), strings.Join(callees, ", "), peer(weekDNS))
	}
	return out
}

func checkWeek(o *analysis.Outcome) error {
	if want := weekCalls * weekWorkloads / weekNamespaces; len(o.Denied) != want || len(o.Allowed) > 0 || o.Incomplete() {
		return fmt.Errorf("%d flows denied, want %d; %d allowed, %d uncertain, warnings %q", len(o.Denied), want, len(o.Allowed), len(o.Uncertain), o.Warnings)
	}
	return nil
}

// previewLines does the work of the command after the agents' responses have arrived.
func previewLines(lines [][]byte, cluster *analysis.Cluster) (report *flows.Report, err error) {
	segments := make([]*flows.Segment, len(lines))
	errs := make([]error, len(lines))
	var wg sync.WaitGroup
	for node := range weekNodes { // concurrently, as in query.Source.Read
		wg.Go(func() {
			for i := node * weekDays; i < (node+1)*weekDays; i++ {
				segments[i], errs[i] = flows.ParseLine(lines[i])
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	report = flows.Join(segments, flows.Directory{})
	change, err := file.ParseManifests("change", []byte(weekChange), "", cluster.Options())
	if err != nil {
		return nil, err
	}
	o, err := analysis.Preview(report, cluster, analysis.Change{Apply: change})
	if err != nil {
		return nil, err
	}
	return report, checkWeek(o)
}

func (b *bench) previewBench(ctx context.Context) error {
	lines, cluster, err := newWeek()
	if err != nil {
		return err
	}
	const name = "policy preview, a week of 500 workloads, "
	live, offline := &Figure{Name: name + "from received records", Unit: "s"}, &Figure{Name: name + "from an export file", Unit: "s"}
	export := policycmd.Export{Cluster: cluster}
	for range b.size.pairs {
		export.Report = nil
		runtime.GC()
		began := time.Now()
		if export.Report, err = previewLines(lines, cluster); err != nil {
			return err
		}
		live.Each = append(live.Each, time.Since(began).Seconds())
	}
	var data bytes.Buffer
	path := filepath.Join(b.stateRoot, "week.gz")
	defer os.Remove(path)
	if err := errors.Join(export.Write(&data), os.WriteFile(path, data.Bytes(), 0o600)); err != nil {
		return err
	}
	for range b.size.pairs {
		cmd := exec.CommandContext(ctx, filepath.Join(b.binDir, "causewayctl"), "policy", "preview", "--json", "--from", path, "-f", "-")
		var log bytes.Buffer
		cmd.Stdin, cmd.Stderr = strings.NewReader(weekChange), &log
		began := time.Now()
		out, err := cmd.Output()
		offline.Each = append(offline.Each, time.Since(began).Seconds())
		var o analysis.Outcome
		if wrong := errors.Join(json.Unmarshal(out, &o), checkWeek(&o)); wrong != nil {
			return fmt.Errorf("causewayctl: %w: %s", errors.Join(err, wrong), &log)
		}
		b.say("%d records: %.1f s of CPU time", o.Records, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	}
	live.Value, offline.Value = median(live.Each), median(offline.Each)
	b.figure(live, offline, &Figure{Name: name + "size of that file", Unit: "MB", Value: float64(data.Len()) / 1e6})
	return nil
}
