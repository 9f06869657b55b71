package flowscmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/model"
)

// shop has shop/web on n1 and data/db on n2, which denies port 22. n3 is down.
func shop(t *testing.T) query.Open {
	const web, db = "10.0.1.1", "10.0.2.1"
	addr := netip.MustParseAddr
	policy := model.PolicyID{Kind: "NetworkPolicy", Namespace: "data", Name: "guard"}
	row := func(from, to string, fromID, toID, verdict flows.ID, port uint16, n uint64) flows.Row {
		r := flows.Row{Key: flows.Key{Source: addr(from), Dest: addr(to), SourceID: fromID, DestID: toID, Verdict: verdict, Denied: verdict == 3}}
		r.Port, r.Counters = flows.Port{Protocol: 6, Number: port}, flows.Counters{Started: n, Packets: 10 * n, Bytes: 600 * n}
		if fromID == 1 {
			r.Service = netip.AddrPortFrom(addr("10.96.0.1"), port)
		}
		return r
	}
	rows := map[string][]flows.Row{
		"n1": {row(web, db, 1, 0, 1, 5432, 3), row(web, db, 1, 0, 1, 22, 1), row("10.0.1.2", "2001:db8::1", 3, 0, 1, 443, 1)},
		"n2": {row(web, db, 0, 2, 2, 5432, 3), row(web, db, 0, 2, 3, 22, 1)},
	}
	for i := range 300 {
		rows["n1"] = append(rows["n1"], row(fmt.Sprintf("198.18.%d.%d", i/256, i%256), web, 0, 1, 1, 80, 1))
	}
	c := &fleettest.Cluster{Nodes: []string{"n1", "n2", "n3"}, Unreached: []string{"n3"}}
	c.Lists = map[string]any{"/api/v1/services": corev1.ServiceList{Items: []corev1.Service{{
		ObjectMeta: metav1.ObjectMeta{Namespace: "data", Name: "sql"},
		Spec:       corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.1"}, Ports: []corev1.ServicePort{{Protocol: "TCP", Port: 22}, {Protocol: "TCP", Port: 5432}}},
	}}}}
	c.Run = func(_ context.Context, node string, _ []string) (string, error) {
		s := flows.Segment{
			Node: node, To: 60_000, Rows: rows[node], Leases: []flows.Lease{{Addr: addr(web), ID: 1, To: 60_000}, {Addr: addr(db), ID: 2, To: 60_000}},
			Identities: map[flows.ID]*flows.Identity{
				1: {Type: flows.Workload, Namespace: "shop", Name: "web", Labels: map[string]string{"app": "web"}},
				2: {Type: flows.Workload, Namespace: "data", Name: "db", Labels: map[string]string{"statefulset.kubernetes.io/pod-name": "db-0"}},
				3: {Type: flows.Workload, Namespace: "x", Name: "\x1b[2J\n\t\u202e"}, // CVE-2021-25743
			},
			Verdicts: map[flows.ID]*flows.Verdict{
				1: {Decisions: []flows.Decision{{Reason: flows.ByDefault}}},
				2: {Decisions: []flows.Decision{{Reason: flows.ByRule, Policy: policy}}},
				3: {Decisions: []flows.Decision{{Reason: flows.ByRule, Policy: policy, Rule: 1, Denied: true}}},
			},
		}
		return string(s.Line()) + "end\n", nil
	}
	f, err := fleet.Open(fleet.Config{Kubeconfig: c.Start(t), Namespace: "kube-system", Each: time.Minute}, "test")
	return func(*cobra.Command) (query.Source, error) { return query.Source{Fleet: f}, err }
}

func run(open query.Open, args string) (out, stderr string, err error) {
	var o, e strings.Builder
	var asJSON bool
	cmd := Command(open, &asJSON)
	cmd.Flags().BoolVar(&asJSON, "json", false, "")
	cmd.SetArgs(strings.Fields(args))
	cmd.SetOut(&o)
	cmd.SetErr(&e)
	err = cmd.Execute()
	return o.String(), e.String(), err
}

func TestTable(t *testing.T) {
	const want = `SOURCE                                              DESTINATION                   SERVICE        PORT      VERDICT  CONNS  PACKETS  BYTES   LAST  RULE
public network (198.18.0.0, 198.18.0.1, +254, ...)  shop/web                      -              tcp/80    allowed  300    3000     180.0k  60s   no policy
shop/web                                            data/db                       data/sql:22    tcp/22    DENIED   1      10       600     60s   NetworkPolicy data/guard ingress rule 1
shop/web                                            data/db                       data/sql:5432  tcp/5432  allowed  3      30       1.8k    60s   NetworkPolicy data/guard ingress rule 0
x/?[2J???                                           public network (2001:db8::1)  -              tcp/443   allowed  1      10       600     60s   no policy
4 flows on 2 nodes from 1970-01-01T00:00:00Z to 1970-01-01T00:01:00Z
Gap: n3: did not answer: the API server cannot reach its kubelet`
	if out, _, err := run(shop(t), ""); err != nil || !strings.HasPrefix(out, want) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestFilters(t *testing.T) {
	open := shop(t)
	for args, want := range map[string]string{ // PORT:CONNECTIONS
		"-n data":                             "22:1 5432:3",
		"-n data -n x":                        "22:1 5432:3 443:1",
		"--from shop":                         "22:1 5432:3",
		"--to shop/":                          "80:300",
		"--to data/web":                       "",
		"--to we,web-2,web-admin":             "",
		"--to data/db-0 --port 22,23":         "22:1",
		"--to public":                         "443:1",
		"--to 2001:DB8:0::1":                  "443:1",
		"--from 198.18.1.40/30":               "80:4",        // beyond the addresses that a record keeps
		"-n shop --to web-8ddc5fdc7-jlg8b":    "80:300",      // hubble#768
		"-n shop -l app!=web":                 "22:1 5432:3", // hubble#430
		"--service data/sql --verdict denied": "22:1",        // hubble#349
		"--service 10.96.0.1 --verdict Allow": "5432:3",
		"--policy guard --protocol TCP":       "22:1 5432:3",
		"--policy shop/guard":                 "",
		"--protocol udp,icmpv6,47":            "",
	} {
		out, _, err := run(open, "--json "+args)
		var a Answer
		if err != nil || json.Unmarshal([]byte(out), &a) != nil || len(a.Gaps) != 1 || a.Flows == nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
		var got []string
		for _, f := range a.Flows {
			got = append(got, fmt.Sprint(f.Port.Number, ":", f.Started))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", args, got, want)
		}
	}
}

func TestLines(t *testing.T) {
	out, stderr, err := run(shop(t), "-o jsonl --verdict denied")
	if err != nil || strings.Count(out, `"dest_port"`) != 1 || !strings.Contains(out, `{"gap":{"node":"n3"`) || stderr != "" {
		t.Errorf("%v\n%s%s", err, out, stderr)
	}
	for line := range strings.Lines(out) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}

func TestBadFlags(t *testing.T) {
	for _, args := range []string{
		"--since 8d", "--port 0", "--port http", "--protocol 256", "--verdict maybe", "--from 10.0.0.256", "--from 10.0.0.0/33", "--to shop/web:80",
		"--to a/b/c", "--to web,10.0.0.1", "--selector =(", "--namespace a/b", "--policy ,", "--output yaml", "--json -o jsonl",
	} {
		_, _, err := run(func(*cobra.Command) (query.Source, error) { return query.Source{}, nil }, args)
		if err == nil || !strings.Contains(err.Error(), strings.Fields(args)[0]) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestFollowHidesTheSourcesViewOfADenial(t *testing.T) {
	var out strings.Builder
	p := printer{out: &out, format: formatTable, denials: denials{}}
	end := flows.End{Identity: &flows.Identity{Type: flows.Workload, Name: "web"}}
	for i, step := range []struct {
		record flows.Record
		want   string
	}{
		{flows.Record{Reporter: flows.Dst, Denied: true}, "DENIED"},
		{flows.Record{Reporter: flows.Src, Counters: flows.Counters{Completed: 1, Packets: 3}}, ""},
		{flows.Record{Reporter: flows.Dst, Counters: flows.Counters{Started: 1}}, "allowed"},
	} {
		out.Reset()
		step.record.Source, step.record.Dest = end, end
		err := p.print(&flows.Report{Records: []flows.Record{step.record}})
		if text := out.String(); err != nil || !strings.Contains(text, step.want) || step.want == "" && text != "" || strings.Contains(text, "SOURCE") != (i == 0) {
			t.Errorf("step %d: %v\n%s", i, err, text)
		}
	}
}
