package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

var addr = netip.MustParseAddr

// segment returns the last second of a node with one pod, which has connected to each address in to.
func segment(node, pod, address string, to ...string) *flows.Segment {
	now, identity := flows.MillisOf(time.Now()), &flows.Identity{Type: flows.Workload, Namespace: "shop", Name: pod}
	id := flows.IDOf(identity)
	s := &flows.Segment{
		Node: node, From: now - 1000, To: now, Identities: map[flows.ID]*flows.Identity{id: identity}, Verdicts: map[flows.ID]*flows.Verdict{1: {}},
		Leases: []flows.Lease{{Addr: addr(address), ID: id, From: now - 1000, To: now}},
	}
	for _, dest := range to {
		key := flows.Key{Source: addr(address), SourceID: id, Dest: addr(dest), Verdict: 1, Port: flows.Port{Protocol: 6, Number: 80}}
		s.Rows = append(s.Rows, flows.Row{Key: key, Counters: flows.Counters{Started: 1}, First: now, Owned: now, Last: now})
	}
	return s
}

func response(s *flows.Segment) string { return "0\n" + string(s.Line()) + endLine + "\n" }

func disabled(node string) *flows.Segment {
	return &flows.Segment{Node: node, Gaps: []flows.Gap{{Kind: flows.Disabled}}}
}

func open(t *testing.T, c *fleettest.Cluster, node string) Source {
	f, err := fleet.Open(fleet.Config{Kubeconfig: c.Start(t), Namespace: "kube-system", Node: node, Each: time.Minute}, "test")
	if err != nil {
		t.Fatal(err)
	}
	return Source{Fleet: f}
}

func TestNodesThatFailAreGaps(t *testing.T) {
	want := map[string]string{"old": "release has no flow records", "down": "kubelet", "off": flows.EnableHint, "cut": "cut off", "halved": "cut off"}
	c := &fleettest.Cluster{Nodes: []string{"good", "old", "down", "off", "cut", "halved"}, Unreached: []string{"down"}}
	c.Run = func(_ context.Context, node string, _ []string) (string, error) {
		text := response(segment(node, "web", "10.0.0.1", "10.0.0.2"))
		switch node {
		case "old":
			return "", errors.New(`unknown command "flow-segments" for "causewayctl"`)
		case "off":
			return response(disabled(node)), nil
		case "cut": // exec can truncate the output and report success (kubernetes#124571, kubernetes#73056)
			return strings.TrimSuffix(text, endLine+"\n"), nil
		case "halved":
			return text[:len(text)/2], nil
		}
		return text, nil
	}
	r, err := open(t, c, "").Read(t.Context(), Request{Since: time.Hour})
	if err != nil || len(r.Gaps) != len(want) || !slices.Equal(r.Nodes, []string{"cut", "good"}) {
		t.Fatalf("%+v, %v", r, err)
	}
	for _, g := range r.Gaps {
		if !strings.Contains(g.Text(), want[g.Node]) {
			t.Errorf("%s; want %q", g, want[g.Node])
		}
	}
	want["absent"] = "no such node"
	for _, node := range []string{"off", "down", "absent"} { // no empty answer without a connected node (hubble#303)
		if _, err := open(t, c, node).Read(t.Context(), Request{}); err == nil || !strings.Contains(err.Error(), want[node]) {
			t.Errorf("--node %s: %v", node, err)
		}
	}
}

func TestNamesAndParameters(t *testing.T) {
	service := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: corev1.ServiceSpec{
		ClusterIPs: []string{"10.96.0.1", "fd00::1"}, ExternalIPs: []string{"192.0.2.1"}, Ports: []corev1.ServicePort{{Protocol: "TCP", Port: 5, NodePort: 30005}},
	}}
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb"}, {IP: "192.0.2.2"}}
	set := v3.GlobalNetworkSet{ObjectMeta: metav1.ObjectMeta{Name: "bank"}}
	set.Spec.Nets = []string{"bad", "198.51.100.1"}
	c := &fleettest.Cluster{Nodes: []string{"n1", "n2"}, Lists: map[string]any{
		"/api/v1/services":                             corev1.ServiceList{Items: []corev1.Service{service}},
		"/apis/projectcalico.org/v3/networksets":       nil,
		"/apis/projectcalico.org/v3/globalnetworksets": v3.GlobalNetworkSetList{Items: []v3.GlobalNetworkSet{set}},
	}}
	c.Run = func(_ context.Context, node string, args []string) (string, error) {
		if want := map[string]string{"n1": "since=1h0m0s", "n2": "since=1h0m0s&rows=false"}[node]; args[1] != want {
			t.Errorf("%s: got %v, want %s", node, args, want)
		}
		if node == "n2" {
			return response(segment(node, "db", "10.0.0.2")), nil
		}
		s := segment(node, "web", "10.0.0.1", append(slices.Repeat([]string{"10.0.0.2"}, 5), "198.51.100.1")...)
		for i, a := range []string{"10.96.0.1:5", "[fd00::1]:5", "192.0.2.1:5", "192.0.2.2:5", "192.0.2.9:30005"} {
			s.Rows[i].Service = netip.MustParseAddrPort(a)
		}
		return response(s), nil
	}
	request := Request{Since: time.Hour, Namespace: "shop", FilterAbove: 2}
	r, err := open(t, c, "n1").Read(t.Context(), request)
	if err != nil || len(r.Records) != 6 || len(r.Nodes) != 1 || r.Records[5].Dest.Name != "bank" {
		t.Fatalf("%+v, %v", r, err)
	}
	for _, x := range r.Records[:5] {
		if x.Dest.Name != "db" || x.Service.Name != "db" {
			t.Errorf("%s by %s", x.Dest.Title(), x.Service)
		}
	}
	if request.values(3).Get("namespace") != "shop" {
		t.Error("a larger cluster does not filter")
	}
}

func TestAbortedResponse(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(segment("n1", "web", "10.0.0.1").Line())
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}))
	}()
	if got, err := Segments(t.Context(), socket, nil); len(got) != 1 || !errors.Is(err, errCutOff) {
		t.Errorf("%d segments, %v", len(got), err)
	}
}

// TestFollow has a node with a slow history, one that restarts, one that freezes, and a new one.
func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, sent := time.Now(), uint64(0)
		second := func() int { return int(time.Since(start).Seconds()) }
		node := func(name, address string) agent {
			return agent{node: name, timeout: 4 * time.Second, run: func(ctx context.Context, query string, out io.Writer) error {
				fmt.Fprintln(out, time.Now().UnixMilli())
				if strings.Contains(query, "since") != (second() == 0) {
					t.Errorf("%s at second %d: %s", name, second(), query)
				}
				if name == "slow" {
					history := segment(name, name, address)
					history.To--
					sleep(ctx, 12*time.Second)
					_, _ = out.Write(history.Line())
				}
				for sleep(ctx, time.Second) {
					s := segment(name, name, address)
					switch at := second(); {
					case name == "frozen" && at > 27:
						continue
					case name == "restarts" && at > 22 && at < 35:
						s.Gaps = []flows.Gap{{Kind: flows.NotRecording, Detail: "starting"}}
						_, err := io.WriteString(out, response(s))
						return err
					case name == "restarts" && at > 20 && at < 30:
						return errCutOff
					case name == "restarts" && at < 70:
						s = segment(name, name, address, "10.0.0.2")
						sent++
					}
					_, _ = out.Write(s.Line())
				}
				return nil
			}}
		}
		agents := []agent{node("restarts", "10.0.0.1"), node("slow", "10.0.0.2"), node("frozen", "10.0.0.3"), node("new", "10.0.0.4")}
		ctx, cancel := context.WithTimeout(t.Context(), 80*time.Second)
		defer cancel()
		var gaps []string
		var received uint64
		err := Source{}.follow(ctx, Request{Since: time.Hour}, func(context.Context) ([]agent, error) { return agents[:3+second()/50], nil }, func(r *flows.Report) error {
			for _, g := range r.Gaps {
				gaps = append(gaps, g.Node+": "+g.Detail)
			}
			for _, x := range r.Records {
				if x.Dest.Name == "slow" {
					received += x.Started
				}
			}
			return nil
		})
		synctest.Wait()
		want := []string{"restarts: the response was cut off", "restarts: starting", "restarts: now connected", "frozen: no data within 19s (--timeout)", "new: now connected"}
		if err != nil || !slices.Equal(gaps, want) || received != sent {
			t.Errorf("%d of %d connections, gaps %q, %v", received, sent, gaps, err)
		}
	})
}

// TestWindow creates a pod each second. Its lease arrives after the first row, and its last row three minutes later.
func TestWindow(t *testing.T) {
	w, start := newWindow(), time.Now()
	address := func(i int) string { return fmt.Sprintf("10.1.%d.%d", i/256, i%256) }
	at := func(i int) flows.Millis { return flows.MillisOf(start) + flows.Millis(i*1000) }
	var records, gaps, lost int
	for i := range 1201 {
		client := segment("n1", "web", "10.0.0.1", address(i+2), address(max(i-180, 0)))
		for j, pod := range []int{i + 2, max(i-180, 0)} {
			client.Rows[j].First, client.Rows[j].Owned = at(pod), at(pod)
		}
		client.Gaps = []flows.Gap{{Kind: flows.LostStarts, Count: 1}}
		server := segment("n2", address(i), address(i))
		server.To, server.Leases[0].From, server.Leases[0].To = at(i+1), at(i), at(i+1)
		w.add(at(i).Time(), "n1", client)
		w.add(at(i).Time(), "n2", server)
		r := w.release(at(i).Time(), flows.Directory{})
		for _, x := range r.Records {
			if records++; x.Dest.Name != x.Dest.Addresses[0].String() {
				t.Fatalf("second %d: %v is %s", i, x.Dest.Addresses, x.Dest.Title())
			}
		}
		for _, g := range r.Gaps {
			gaps, lost = gaps+1, lost+int(g.Count)
		}
	}
	if records < 2200 || gaps != 41 || lost != 1201 {
		t.Errorf("%d records, %d lost events in %d gaps", records, lost, gaps)
	}
	if s := w.nodes["n2"].leases; len(s.Leases) > 601 || len(s.Identities) > 601 || len(w.held) > 3 || len(w.arrived) > 6 {
		t.Errorf("kept %d leases, %d identities, %d segments, %d ends", len(s.Leases), len(s.Identities), len(w.held), len(w.arrived))
	}
	if w.release(at(2000).Time(), flows.Directory{}); len(w.nodes) > 0 {
		t.Error("deleted nodes are kept")
	}
}

func TestPeriod(t *testing.T) {
	for text, want := range map[string]string{
		"7d": "7d", "1d12h": "36h", "0.5d": "12h", "90s": "1m30s", "10m": "10m",
		"": "", "0": "", "d": "", "5": "", "-1h": "", "-1d": "", "1d-1h": "", "7d1s": "", "213504d": "", "1h1d": "",
	} {
		var p Period
		if err := p.Set(text); (err != nil) != (want == "") || err == nil && p.String() != want {
			t.Errorf("%q: got %v, %v; want %q", text, p, err, want)
		}
	}
}

func TestGapsOfManyNodes(t *testing.T) {
	var gaps []flows.Gap
	for i := range 1000 {
		node := fmt.Sprint("n", i)
		gaps = append(gaps, flows.Gap{Node: node, Kind: flows.Disabled}, flows.Gap{Node: node, Kind: flows.NoAnswer, Detail: "\x1b\n" + node})
	}
	var out strings.Builder
	PrintGaps(&out, gaps)
	if text := out.String(); strings.Count(text, "\n") != 5 || len(text) > 500 || !strings.Contains(text, "997 more gaps") || strings.Contains(text, "\x1b") {
		t.Error(text)
	}
}
