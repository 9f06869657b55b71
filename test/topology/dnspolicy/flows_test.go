package dnspolicy

import (
	"encoding/json"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/flowscmd"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

var flowExport = flag.String("flow-export", "", "file for the records of TestLongSuggest, as a fixture of flows/policycmd")

const (
	recordFlows = "flowLogsLocalReporter: Enabled, flowLogsFileEnabled: true, flowLogsFlushInterval: 1s"
	recordNames = recordFlows + ", flowLogsDestDomainsByClient: true"
)

func (b *bed) startRecording(t *testing.T, fields string) {
	b.configure(t, fields)
	b.start(t, 1)
	b.awaitRecording(t)
}

func (b *bed) awaitRecording(t *testing.T) {
	b.await(t, "flows are recorded", func(st status.Status) bool { return st.FlowRecords != nil && st.FlowRecords.Inactive == "" })
}

// awaitFlows waits until the output of `flows` matches the patterns, and returns it.
func (b *bed) awaitFlows(t *testing.T, args string, patterns ...string) (out string) {
	t.Helper()
	wait.Succeeds(t, func() error {
		out = sh(t, b.node, "causewayctl flows %s", args)
		for _, p := range patterns {
			if !regexp.MustCompile(p).MatchString(out) {
				return fmt.Errorf("flows %s lacks %s:\n%s", args, p, out)
			}
		}
		return nil
	})
	return out
}

// previewFlows compares the newly denied, the newly allowed and the uncertain destinations.
func (b *bed) previewFlows(t *testing.T, manifests, want string) (o analysis.Outcome) {
	t.Helper()
	out := sh(t, b.node, "causewayctl policy preview --json -f - 2>/dev/null <<'END' || test $? -ge 3\n%s\nEND", manifests)
	must(t, json.Unmarshal([]byte(out), &o))
	var got [3][]string
	for i, findings := range [][]analysis.Finding{o.Denied, o.Allowed, o.Uncertain} {
		for _, f := range findings {
			got[i] = append(got[i], f.Dest.Title())
		}
	}
	if fmt.Sprint(got) != want {
		t.Fatalf("got %v, want %s:\n%s", got, want, out)
	}
	return o
}

func defaultDeny(namespace string) string {
	return object("NetworkPolicy", "deny, namespace: "+namespace, "types: [Ingress, Egress]")
}

// TestLongSuggest records a pod without policies, applies the suggested ones, and compares previews with real connections.
func TestLongSuggest(t *testing.T) {
	eachBackend(t, []backend{nftables}, func(t *testing.T, b *bed) {
		const api, auto, other = "api.example.org", "auto.example.org.shop.svc.cluster.local", "other.example.com"
		b.mock.Alias(api, 3600, "edge.cdn.test")
		b.mock.Alias(auto, 3600, "auto.example.org") // CoreDNS's autopath: cilium#20191
		for _, name := range []string{"edge.cdn.test", "auto.example.org", other} {
			b.publish(name, 3600)
		}
		b.startRecording(t, recordFlows)
		b.clientIn(addPod(t, b.node, "early", "early")).visits(t, api)
		if o := b.previewFlows(t, egressPolicy("early", allow(api)), "[[] [] [public network]]"); !strings.Contains(fmt.Sprint(o.Warnings), "flowLogsDestDomainsByClient") {
			t.Errorf("no remedy in %q", o.Warnings)
		}

		b.configure(t, recordNames)
		b.awaitLearning(t)
		c, literal := b.clientIn(addPod(t, b.node, "shop", "web")), b.fresh()
		c.visits(t, api)
		c.visits(t, auto)
		c.allowed(t, literal[:]...)
		suggested := sh(t, b.node, "causewayctl policy suggest -n shop 2>/dev/null") + defaultDeny("shop")
		if regexp.MustCompile(`cdn|cluster|\*`).MatchString(suggested) {
			t.Error(suggested)
		}
		c.visits(t, other)
		b.previewFlows(t, suggested, "[[other.example.com] [] []]")
		b.apply(t, "shop", suggested)
		// The recorder evaluates the same rules as explain. They follow the kernel's a moment later.
		b.prints(t, "explain shop/web "+other+":443", "does not arrive")

		b.publish("next.cdn.test", 3600)
		b.mock.Alias(api, 3600, "next.cdn.test")
		c.visits(t, api)
		c.overTCP().visits(t, auto)
		c.allowed(t, literal[:]...)
		c.denied(t, c.resolve(t, other)...)
		t.Log("\n", suggested, b.awaitFlows(t, "-n shop", `api.example.org \(.*\+2\).* allowed +4 .*web-recorded-domains egress rule 0`, `other.example.com .* DENIED +2 `))
		if *flowExport != "" {
			sh(t, b.node, "causewayctl flows export %s", *flowExport)
		}

		changed := strings.Replace(suggested, api, "unused.test", 1) + egressPolicy("shop", "{action: Allow, destination: {selector: all()}}") +
			object("NetworkSet", "partners, namespace: shop", "allowedEgressDomains: ['*.example.com']")
		b.previewFlows(t, changed, "[[api.example.org] [other.example.com] []]")
		b.apply(t, "shop", changed)
		c.visits(t, other)
		c.visits(t, auto)
		c.denied(t, c.resolve(t, api)...)
	})
}

// TestLongFlowExpiry checks the records of a connection that outlives its TTL (hubble#1438), and of later attempts (cilium#48121).
func TestLongFlowExpiry(t *testing.T) {
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		const name = "api.example.org"
		b.startRecording(t, recordFlows)
		addrs := b.publish(name, 0)
		b.apply(t, "staged", strings.Replace(egressPolicy("staged", allow(name)), "NetworkPolicy", "StagedNetworkPolicy", 1))
		c, staged := b.newClient(t, allow(name)), b.clientIn(addPod(t, b.node, "staged", "staged"))
		staged.visits(t, name)
		open := c.open(t, c.resolve(t, name)...)
		b.previewFlows(t, egressPolicy("staged", allow(name)), "[[] [] []]")
		time.Sleep(shortest + 2*time.Second)
		c.awaitDenied(t, addrs[:]...)
		staged.allowed(t, addrs[:]...)
		for range 2 {
			open.alive(t)
			out := b.awaitFlows(t, "--port 443 -n staged,"+c.pod.Namespace,
				name+` .* allowed .*/out egress rule 2\n`, name+` .* DENIED .*the DNS name expired \w+ before`, `staged .*after its TTL`)
			if t.Log("\n", out); !strings.Contains(out, "\n3 flows") || strings.Contains(out, "rules changed") {
				t.Error("a connection has lost its name or its rule")
			}
			b.stop(t)
			b.resume(t)
			b.awaitRecording(t)
		}
		if o := b.previewFlows(t, egressPolicy("staged", allow(name)), "[[api.example.org] [] []]"); !o.Denied[0].Expired {
			t.Errorf("the cause is missing: %+v", o.Denied)
		}
		b.apply(t, "enforced", egressPolicy("staged", allow(name)))
		staged.denied(t, addrs[:]...)
		sh(t, b.node, `grep -qF '"dest_domains":["%s"],"dest_domains_stale":true,"dest_domains_expired_seconds":' /var/lib/causeway/flows/flows.log`, name)
	})
}

// TestLongFlowNames records a job that uses rotating addresses and random subdomains, and is deleted at once.
func TestLongFlowNames(t *testing.T) {
	eachBackend(t, []backend{iptables}, func(t *testing.T, b *bed) {
		const visits = 1200
		const maxFlows = 400 // each stored interval keeps up to 81 names of one domain, and the run can span several
		b.startRecording(t, "flowLogsLocalReporter: Enabled, flowLogsDestDomainsByClient: true")
		shared := b.fresh()[0]
		run := func(c client, n int) {
			for range n {
				random := b.newName() + ".r.example.com"
				b.publish("s3.example.org", 60)
				b.mock.Set(random, 60, shared)
				for _, name := range []string{"s3.example.org", random, dnstest.Name(b.fresh()[0])} {
					must(t, c.visit(name, false))
				}
			}
		}
		job := addPod(t, b.node, "batch", "job")
		run(b.clientIn(job), visits)
		b.publish("last.test", 60)
		must(t, b.clientIn(job).visit("last.test", false))
		must(t, job.Detach(t.Context()))
		for pattern, want := range map[string]uint64{"s3.example.org": visits, "*.r.example.com": visits, anyHost: visits, "last.test": 1} {
			var answer flowscmd.Answer
			must(t, json.Unmarshal([]byte(b.awaitFlows(t, "--json --port 443 --domain '"+pattern+"'")), &answer))
			var started uint64
			for _, f := range answer.Flows {
				started += f.Started
			}
			if t.Logf("%s: %d connections in %d flows", pattern, started, len(answer.Flows)); started != want || len(answer.Flows) > maxFlows {
				t.Errorf("want %d connections in at most %d flows", want, maxFlows)
			}
		}
		suggested := sh(t, b.node, "causewayctl policy suggest -n batch --domains wildcard 2>/dev/null")
		t.Log("\n", suggested)
		b.apply(t, "batch", suggested+defaultDeny("batch"))
		next := b.clientIn(addPod(t, b.node, "batch", "next"))
		next.denied(t, shared, b.fresh()[0])
		run(next, 3)
		must(t, next.visit("last.test", false))
	})
}
