// Package preview compares `policy preview` and `policy suggest` with real packets, on flows that real agents recorded.
// Every change meets both backends and both families.
package preview

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	changes = flag.Int("changes", 20, "number of random policy changes")
	seed    = flag.Uint64("seed", sandbox.Seed(), "seed of the changes")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{})
}

func TestRandomChanges_Slow(t *testing.T) {
	b := up(t, false)
	report, passing := b.record(t)
	b.commandsOnTheNode(t)
	b.randomChanges(t, report, passing)
}

func TestRandomChangesInKubernetes_API(t *testing.T) {
	b := up(t, true)
	b.suggestion(t)
	report, passing := b.record(t)
	passing = b.kubectlApply(t, report, passing)
	b.randomChanges(t, report, passing)
	b.suggestedNames(t)
}

// record sends all probes until each has a record. Some are recorded as denied, at egress or at ingress. The report
// passes through an export file.
func (b *bed) record(t *testing.T) (report *flows.Report, passing []bool) {
	for i, link := range []string{`"*"`, "eth1"} {
		b.apply(t, "{%s, kind: HostEndpoint, metadata: {name: n%d}, spec: {node: n%[2]d, interfaceName: %s, profiles: [projectcalico-default-allow]}}", calico, i+1, link)
	}
	const denyUDP = "{%s, kind: NetworkPolicy, metadata: {name: a, namespace: %s}, spec: {%s: [{action: Deny, protocol: UDP}, {action: Allow}]}}"
	b.apply(t, denyUDP, calico, "dev", "egress")
	b.apply(t, denyUDP, calico, "ops", "ingress")
	passing, _ = b.expect(t, func(i int) bool {
		p := b.probes[i]
		return p.port != udp(82) || p.from.namespace != "dev" && (p.to.namespace != "ops" || p.from.name == p.to.node)
	})
	missing := slices.Clone(b.probes)
	sandbox.Wait{Interval: time.Second}.Succeeds(t, func() error {
		report = b.report(t)
		missing = slices.DeleteFunc(missing, func(p probe) bool {
			return slices.ContainsFunc(report.Records, func(r flows.Record) bool { return p.in(r.Source, r.Dest, r.Port) })
		})
		if b.send(t, missing); len(missing) > 0 {
			return fmt.Errorf("%d probes have no record, such as %s", len(missing), missing[0])
		}
		return nil
	})
	var saved bytes.Buffer
	must(t, (&policycmd.Export{Report: report, Cluster: b.cluster(t)}).Write(&saved))
	read, err := policycmd.ReadExport(&saved)
	must(t, err)
	return read.Report, passing
}

// predict returns the probes that pass after a change, according to its preview.
func (b *bed) predict(t *testing.T, o *analysis.Outcome, passing []bool) (want []bool, denied, allowed int) {
	t.Helper()
	want = slices.Clone(passing)
	for i, p := range b.probes {
		concerns := func(f analysis.Finding) bool { return p.in(f.Source, f.Dest, f.Port) }
		switch closes, opens := slices.ContainsFunc(o.Denied, concerns), slices.ContainsFunc(o.Allowed, concerns); {
		case closes && !passing[i], opens && passing[i]:
			t.Fatalf("%s: listed as denied %t and allowed %t, but passing is already %t", p, closes, opens, passing[i])
		case closes:
			want[i], denied = false, denied+1
		case opens:
			want[i], allowed = true, allowed+1
		}
	}
	return want, denied, allowed
}

// stage returns the staged policy that stands for a change, or false for other kinds.
func stage(m file.Manifest, remove bool) (file.Manifest, bool) {
	if kind := model.PolicyKind(m.Key.Kind); kind != model.PolicyKubernetes && kind != model.PolicyNamespaced && kind != model.PolicyGlobal {
		return m, false
	}
	m.Key.Kind, m.Content = "Staged"+m.Key.Kind, maps.Clone(m.Content)
	if m.Content["apiVersion"], m.Content["kind"] = "projectcalico.org/v3", m.Key.Kind; remove {
		m.Content["spec"] = map[string]any{"stagedAction": "Delete"}
	}
	return m, true
}

func (b *bed) randomChanges(t *testing.T, report *flows.Report, passing []bool) {
	t.Logf("-seed %d; %d probes, %d records", *seed, len(b.probes), len(report.Records))
	g, counts := generator{rand.New(rand.NewPCG(*seed, 0)), b}, map[string]int{}
	for _, n := range b.nodes { // each change makes the agent read all entries of the earlier probes
		shell(t, n, "cd /proc/sys/net/netfilter; for f in udp_timeout icmp_timeout icmpv6_timeout tcp_timeout_syn_sent; do echo 1 > nf_conntrack_$f; done")
	}
	for _, name := range []string{"early", "late"} {
		b.apply(t, "{%s, kind: Tier, metadata: {name: %s}, spec: {order: 500, defaultAction: Pass}}", calico, name)
	}
	var (
		m      file.Manifest
		remove bool
		own    []file.Manifest
	)
	defer func() {
		if t.Logf("%v", counts); t.Failed() {
			t.Logf("the change (deletion: %t): %v", remove, m.Content)
			for _, o := range own {
				t.Logf("before: %v", o.Content)
			}
		}
	}()
	for counts["changes"]-counts[analysis.Unchanged] < *changes || counts["with effect"] < *changes/4 {
		cluster := b.cluster(t)
		own = slices.DeleteFunc(slices.Clone(cluster.Objects), func(o file.Manifest) bool { return len(o.Key.Name) > 1 && o.Key.Kind != "HostEndpoint" })
		var change analysis.Change
		if remove = g.IntN(22) < len(own); remove {
			m = own[g.IntN(len(own))]
			change.Delete = []file.Manifest{m}
		} else {
			change.Apply = parse(t, g.manifest())
			m = change.Apply[0]
		}
		if staged, ok := stage(m, remove); ok && g.IntN(4) == 0 {
			cluster.Objects, change = append(cluster.Objects, staged), analysis.Change{Staged: true}
			counts["staged"]++
		}
		o, err := analysis.Preview(report, cluster, change)
		must(t, err)
		want, denied, allowed := b.predict(t, o, passing)
		must(t, b.write(t, m, remove))
		var repeated bool
		if passing, repeated = b.expect(t, func(i int) bool { return want[i] }); repeated {
			counts["probed again"]++
		}
		for key, n := range map[string]int{"changes": 1, m.Key.Kind: 1, o.Edits[0].Action: 1, "with effect": min(denied+allowed, 1), "newly denied": denied, "newly allowed": allowed} {
			counts[key] += n
		}
	}
}

// commandsOnTheNode runs the commands against one standalone agent.
func (b *bed) commandsOnTheNode(t *testing.T) {
	out := shell(t, b.nodes[0], `causewayctl flows export /run/week.gz
		for from in --since=1h --from=/run/week.gz; do
			echo '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}' |
				causewayctl policy preview $from -n shop -f - || echo "exit $?"
			causewayctl policy unused $from
		done`)
	for _, want := range []string{"exit 3", "ops/metrics shop/web tcp/80 ", "0 of 5 rules"} {
		if strings.Count(strings.Join(strings.Fields(out), " "), want) != 2 {
			t.Errorf("%q is not twice in:\n%s", want, out)
		}
	}
}
