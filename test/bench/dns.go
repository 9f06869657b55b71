package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

const (
	dnsVersus  = "a policy without names"
	dnsRate    = 5_000 // queries a second
	dnsNewRate = 500   // of queries that return a new address
	knownNames = 100
)

// dnsServer is the host p1, behind the router.
var dnsServer = netip.MustParseAddrPort("10.60.3.2:53")

const dnsPolicy = `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: bench, namespace: default}
spec:
  selector: all()
  egress: [{action: Allow, protocol: UDP, destination: {ports: [53]}}, {action: Allow, destination: {%s}}]
`

// dnsSide is a node with a pod that dnsPolicy selects, and another pod.
type dnsSide struct {
	node          *lab.Node
	client, other *lab.Pod
	agent         int // process ID
}

// dnsBench compares two equal labs for each backend. The first allows a range by name, and the second by its network.
func (b *bench) dnsBench(ctx context.Context) error {
	for _, k := range backends {
		if !slices.Contains(b.backends, k.name) {
			continue
		}
		if err := b.dnsBackend(ctx, k); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

func (b *bench) dnsBackend(ctx context.Context, k backend) error {
	r := &dnsRun{bench: b, prefix: k.name + ", DNS, ", pairs: 2 * b.size.pairs}
	for i, destination := range []string{fmt.Sprintf(`domains: ["*.%s"]`, dnstest.Zone), fmt.Sprintf("nets: [%s]", dnstest.Ranges[0])} {
		l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", fmt.Sprint("cwb-dns", i), func(o *lab.Options) { o.NoAgents = true })
		if err != nil {
			return err
		}
		defer b.down(ctx, l)
		server, err := dnstest.Dnsmasq(l.Node("p1"), []netip.AddrPort{dnsServer}, "--local-ttl=300")
		if err != nil {
			return err
		}
		defer server.Close()
		if r.sides[i], err = b.startDNSSide(ctx, &fabric.Fabric{Lab: l}, k, destination); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{r.knownAddresses, r.otherPod, r.newAddresses, r.memory, r.firstAnswers, r.checkCounters} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) startDNSSide(ctx context.Context, f *fabric.Fabric, k backend, destination string) (s dnsSide, err error) {
	direct := paths[0]
	direct.felix = fmt.Sprintf("%s, dnsTrustedServers: [%s]", k.felix, dnsServer.Addr())
	err = direct.configure(f.Lab)
	for _, n := range f.Agents() {
		err = errors.Join(err, n.Start(ctx))
	}
	if err != nil {
		return s, err
	}
	if _, _, err := b.causewayPods(ctx, f, direct); err != nil {
		return s, err
	}
	s.node = f.Node("c1")
	var errs [5]error
	errs[0] = b.applyPolicy(ctx, f, k, fmt.Sprintf(dnsPolicy, destination))
	_, errs[1] = f.Node("r").Exec(ctx, "ip", "route", "add", "10.62.0.0/16", "via", "10.60.1.2")
	s.client, errs[2] = addQuerier(ctx, s.node, "default", "client")
	s.other, errs[3] = addQuerier(ctx, s.node, "other", "other")
	s.agent, errs[4] = s.node.Daemon("agent").PID(ctx)
	return s, errors.Join(errs[:]...)
}

// addQuerier adds a pod, and fills its neighbour table by a query without an address.
func addQuerier(ctx context.Context, n *lab.Node, namespace, name string) (*lab.Pod, error) {
	pod, err := n.AddPod(ctx, name, lab.PodOptions{Namespace: namespace})
	if err != nil {
		return nil, err
	}
	client := dnstest.Client{In: pod, Server: dnsServer}
	conn, err := client.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_, err = client.Exchange(conn, "absent.test", false)
	return pod, err
}

// dnsRun measures one backend.
type dnsRun struct {
	*bench
	prefix string
	pairs  int
	sides  [2]dnsSide
	parser int // process ID on the first side
	// The answers that the first side must have read, and the number of its addresses.
	answers, addresses int
}

// dnsNames returns the names of count addresses, beginning with that number.
func dnsNames(first, count int) (names []string) {
	for i := range count {
		names = append(names, dnstest.Name(dnstest.Address(false, 1+first+i)))
	}
	return names
}

// compareTimes runs turn on both sides of each pair, and returns the comparisons of the median and of p99.
func (r *dnsRun) compareTimes(ctx context.Context, name string, turn func(pair int, s dnsSide) ([]float64, error)) (p50, p99 *Comparison, _ error) {
	p50 = &Comparison{Name: r.prefix + name + ", median", Versus: dnsVersus, Unit: "µs"}
	p99 = &Comparison{Name: r.prefix + name + ", p99", Versus: dnsVersus, Unit: "µs"}
	for pair := range r.pairs {
		var times [2][]float64
		err := inTurns(pair, func(side int) (err error) {
			times[side], err = turn(pair, r.sides[side])
			return errors.Join(err, ctx.Err())
		})
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		p50.add(median(times[0]), median(times[1]))
		p99.add(percentile(times[0], 99), percentile(times[1], 99))
	}
	return p50, p99, nil
}

func (r *dnsRun) knownAddresses(ctx context.Context) (err error) {
	if r.parser, err = parserOf(r.sides[0].agent); err != nil {
		return err
	}
	if _, err := queryTimes(r.sides[0].client, dnsNames(0, knownNames), dnsNewRate); err != nil {
		return err
	}
	const name = "5,000 queries/s, known address"
	r.answers, r.addresses = knownNames+r.pairs*dnsRate, knownNames
	cpu := r.measureCPU(name, r.pairs*dnsRate)
	p50, p99, err := r.compareTimes(ctx, name, func(_ int, s dnsSide) ([]float64, error) {
		return queryTimes(s.client, slices.Repeat(dnsNames(0, knownNames), dnsRate/knownNames), dnsRate)
	})
	if err != nil {
		return err
	}
	added := &Figure{Name: r.prefix + name + ", added to the median", Unit: "µs"}
	for i := range p50.Peer {
		added.Each = append(added.Each, p50.Causeway[i]-p50.Peer[i])
	}
	added.Value = median(added.Each)
	r.figure(added)
	r.compare(p50, p99)
	return cpu()
}

func (r *dnsRun) otherPod(ctx context.Context) error {
	p50, _, err := r.compareTimes(ctx, "5,000 queries/s of a pod without names", func(_ int, s dnsSide) ([]float64, error) {
		return queryTimes(s.other, slices.Repeat(dnsNames(0, knownNames), dnsRate/knownNames/2), dnsRate)
	})
	if err == nil {
		r.compare(p50)
	}
	return err
}

func (r *dnsRun) newAddresses(ctx context.Context) error {
	const name = "500 queries/s, new address"
	count := r.pairs * dnsNewRate
	r.answers, r.addresses = r.answers+count, r.addresses+count
	cpu := r.measureCPU(name, count)
	p50, p99, err := r.compareTimes(ctx, name, func(pair int, s dnsSide) ([]float64, error) {
		return queryTimes(s.client, dnsNames(knownNames+pair*dnsNewRate, dnsNewRate), dnsNewRate)
	})
	if err != nil {
		return err
	}
	r.compare(p50, p99)
	return cpu()
}

// firstAnswers measures the answer that creates a pod's rule and set.
func (r *dnsRun) firstAnswers(ctx context.Context) error {
	r.answers, r.addresses = r.answers+r.pairs, r.addresses+r.pairs
	p50, _, err := r.compareTimes(ctx, "first address of a new pod", func(pair int, s dnsSide) ([]float64, error) {
		pod, err := addQuerier(ctx, s.node, "default", fmt.Sprint("new-", pair))
		if err != nil {
			return nil, err
		}
		return queryTimes(pod, dnsNames(0, 1), 1)
	})
	if err == nil {
		r.compare(p50)
	}
	return err
}

// measureCPU returns a function that reports the CPU time since the call, less that of the other side's agent.
func (r *dnsRun) measureCPU(name string, queries int) (report func() error) {
	var used [3]time.Duration
	read := func() (err error) {
		for i, pid := range []int{r.sides[0].agent, r.sides[1].agent, r.parser} {
			now, failed := exactCPUOf(pid)
			used[i], err = now-used[i], errors.Join(err, failed)
		}
		return err
	}
	first := read()
	return func() error {
		if err := errors.Join(first, read()); err != nil {
			return err
		}
		r.figure(&Figure{Name: r.prefix + name + ", CPU time of the agent", Unit: "µs", Value: (used[0] - used[1]).Seconds() * 1e6 / float64(queries)},
			&Figure{Name: r.prefix + name + ", CPU time of the parser", Unit: "µs", Value: used[2].Seconds() * 1e6 / float64(queries)})
		return nil
	}
}

func (r *dnsRun) memory(context.Context) (err error) {
	var used [3]usage
	for i, pid := range []int{r.sides[0].agent, r.sides[1].agent, r.parser} {
		if used[i], err = usageOf(pid); err != nil {
			return err
		}
	}
	r.figure(&Figure{Name: fmt.Sprintf("%sadded memory of the agent with %d addresses", r.prefix, r.addresses), Unit: "MB", Value: used[0].anon - used[1].anon},
		&Figure{Name: r.prefix + "memory of the parser", Unit: "MB", Value: used[2].anon})
	return nil
}

// checkCounters fails if an answer has passed unread or early, because that would look fast.
func (r *dnsRun) checkCounters(ctx context.Context) error {
	st, err := fabric.Status(ctx, r.sides[0].node)
	if d := st.DNSPolicy; err == nil && (d == nil || d.Answers != uint64(r.answers) || d.Allowed != r.addresses || d.Held != uint64(r.addresses) || d.Late > 0) {
		return fmt.Errorf("status %+v, want %d answers and %d held addresses", d, r.answers, r.addresses)
	}
	return err
}

func parserOf(agent int) (int, error) {
	pids, err := children(agent)
	for _, pid := range pids {
		if args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(args), "\x00dns-parser") {
			return pid, nil
		}
	}
	return 0, errors.Join(err, errors.New("the agent has no DNS parser"))
}
