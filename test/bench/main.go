// Command bench measures Causeway against what does the same work: CNI ADD against ptp
// with host-local, route intake against BIRD 2, throughput between pods against what ip(8)
// alone makes, policy with 1,000 policies and 10,000 pods against none, BFD against BGP's
// hold time, and memory. Both sides of a comparison run in
// turn in network namespaces of labs that it builds and takes down, so that what else the
// machine does meets both alike; a ratio is the median over such pairs.
//
// deploy/scripts/bench builds and runs it, as root, from the top of the source tree.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/bench/revision"
	"github.com/causeway-net/causeway/test/lab"
)

// size is how much is measured.
type size struct {
	pairs   int           // of each comparison
	pods    int           // attached one after the other, per side and pair
	burst   int           // attached at once, per side and pair
	starts  int           // of each program, over all pairs
	rest    time.Duration // before the memory of an idle node is read
	settle  time.Duration // between a workload and the reading of its memory
	flood   time.Duration // of denied packets
	sliced  time.Duration // CPU time of each side in a comparison by slices
	filters int           // changes of a BGPFilter
	changes int           // of each kind and size of cluster, forth and back
	// services are the sizes of the cluster in which Services are measured: what one endpoint's change costs must not
	// grow from the one to the other.
	services [2]int
}

var sizes = map[string]size{
	"full":  {pairs: 5, pods: 50, burst: 50, starts: 100, rest: time.Minute, settle: 30 * time.Second, flood: 15 * time.Second, sliced: 2 * time.Second, filters: 20, changes: 50, services: [2]int{500, 5_000}},
	"short": {pairs: 5, pods: 20, burst: 50, starts: 50, rest: 10 * time.Second, settle: 10 * time.Second, flood: 5 * time.Second, sliced: time.Second, filters: 10, changes: 20, services: [2]int{100, 1_000}},
}

// savedResults holds the samples behind the page.
const savedResults = ".cache/bench/results.json"

// part is what can be measured by itself.
type part struct {
	name string
	run  func(context.Context) error
}

// bench is one run.
type bench struct {
	size      size
	stateRoot string
	binDir    string
	backends  []string // of policy
	details   bool     // also measure the rows that the page omits
	part      string   // the part that is running
	began     time.Time
	report    Report
	exits     []error // of agents in the labs of the running part

	otherBinDir string // of --against, or empty
}

func main() {
	lab.Reexec()
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	var err error
	switch {
	case len(os.Args) == 2 && os.Args[1] == workerCommand:
		err = runWorker(ctx, os.Stdin, os.Stdout)
	case len(os.Args) == 3 && os.Args[1] == apiCommand:
		err = runAPI(os.Args[2], os.Stdin, os.Stdout)
	default:
		err = run(ctx, os.Args[1:])
	}
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	mode := fs.String("size", "full", "full: all pairs, and docs/reference/benchmarks.md is written; short: a look, in a few minutes")
	jsonPath := fs.String("json", "", "file for the results as JSON; default: "+savedResults+" if the whole page is written, else standard output")
	docs := fs.String("docs", "docs/reference/benchmarks.md", "file whose results a full run replaces")
	command := fs.String("command", "", "the command line to show in the results; default: this one")
	state := fs.String("state", "/var/tmp/cwb", "directory for the labs' state; must be on a disk and have a short path")
	bin := fs.String("bin", "bin", "directory with causeway and the CNI plugins")
	against := fs.String("against", "", "with --only encap, wireguard or egress: the bin directory of another build to compare with")
	only := fs.String("only", "", "parts to measure: attach, intake, memory, bfd, encap, connections, policy, refused, services, flowtable, ebpf, wireguard, egress, flows, preview, dns, balancer, links; default: those of the page, which is then written")
	details := fs.Bool("details", false, "also measure BFD, legacy iptables, 10,000 routes, 100 policies, a flood from one source")
	update := fs.Bool("update", false, "with --only: replace the page's sections with these parts")
	backendNames := make([]string, len(backends))
	for i, k := range backends {
		backendNames[i] = k.name
	}
	chosenBackends := fs.String("backends", "", "backends of policy to measure: "+strings.Join(backendNames, ", ")+"; default: those of the page")
	if err := fs.Parse(args); err != nil {
		return err
	}
	b := &bench{stateRoot: *state, backends: strings.Split(*chosenBackends, ","), details: *details, began: time.Now()}
	if *chosenBackends == "" {
		b.backends = nil
		for _, k := range backends {
			if !k.extra || b.details {
				b.backends = append(b.backends, k.name)
			}
		}
	}
	for _, name := range b.backends {
		if !slices.Contains(backendNames, name) {
			return fmt.Errorf("--backends %q: want some of %s", *chosenBackends, strings.Join(backendNames, ", "))
		}
	}
	var ok bool
	if b.size, ok = sizes[*mode]; !ok || fs.NArg() > 0 {
		return fmt.Errorf("--size %q %v: want full or short, and nothing more", *mode, fs.Args())
	}
	parts := []part{{"attach", b.attachBench}, {"intake", b.intakeBench}, {"memory", b.memoryBench}, {"bfd", b.bfdBench}, {"encap", b.encapBench}, {"connections", b.connectionsBench}, {"policy", b.policyBench}, {"refused", b.refusedBench}, {"services", b.servicesBench}, {"flowtable", b.flowtableBench}, {"ebpf", b.ebpfBench}, {"wireguard", b.wireGuardBench}, {"egress", b.egressBench}, {"flows", b.flowsBench}, {"preview", b.previewBench}, {"dns", b.dnsBench}, {"balancer", b.balancerBench}, {"links", b.linksBench}}
	chosen := strings.Split(*only, ",")
	for _, name := range chosen {
		if name != "" && !slices.ContainsFunc(parts, func(p part) bool { return p.name == name }) {
			return fmt.Errorf("--only %q: want some of attach, intake, memory, bfd, encap, connections, policy, refused, services, flowtable, ebpf, wireguard, egress, flows, preview, dns, balancer, links", *only)
		}
	}
	if err := b.setOtherBuild(*against, chosen, *update); err != nil {
		return fmt.Errorf("--against: %w", err)
	}
	if *update {
		if *only == "" || *mode != "full" {
			return errors.New("--update needs --only and --size full")
		}
		if err := checkWholeSections(chosen); err != nil {
			return fmt.Errorf("--update: %w", err)
		}
	}
	if err := kubernetesThere(); err != nil && *only == "" {
		if *mode == "full" {
			return fmt.Errorf("policy, services and balancer: %w; or measure a part with --only", err)
		}
		b.say("policy, services and balancer are left out: %v", err)
		parts = slices.DeleteFunc(parts, func(p part) bool { return p.name == "policy" || p.name == "services" || p.name == "balancer" })
	}
	if os.Getuid() != 0 {
		return errors.New("needs root, for network namespaces")
	}
	var err error
	if b.binDir, err = filepath.Abs(*bin); err != nil {
		return err
	}
	if err := os.MkdirAll(b.stateRoot, 0o755); err != nil {
		return err
	}
	defer os.Remove(b.stateRoot) // fails while another run's labs are there, and should
	b.report = Report{Date: b.began.UTC().Format("2006-01-02"), Command: *command, Commit: revision.Describe(), Size: *mode, Pairs: b.size.pairs}
	if b.report.Command == "" {
		b.report.Command = strings.Join(os.Args, " ")
	}
	if b.report.Machine, err = machine(b.stateRoot); err != nil {
		return err
	}
	writePage := *mode == "full" && (*only == "" || *update)
	if writePage && *only == "" && *jsonPath == "" {
		*jsonPath = savedResults
	}
	// Labs of a run that was killed.
	if err := lab.Reap(ctx, b.stateRoot); err != nil {
		return err
	}
	parts = slices.DeleteFunc(parts, func(p part) bool {
		if *only == "" {
			return p.name == "bfd" && !b.details || p.name == "flowtable" // BENCH=vm selects it
		}
		return !slices.Contains(chosen, p.name)
	})
	err = b.measure(ctx, parts, *jsonPath)
	b.report.Machine.LoadAfter = load()
	b.report.Took = time.Since(b.began).Round(time.Second).String()
	fmt.Fprint(os.Stderr, "\n"+b.report.Markdown())
	err = errors.Join(err, b.report.writeJSON(*jsonPath))
	if writePage && ctx.Err() == nil {
		err = errors.Join(err, b.report.writeDocs(*docs))
	}
	return err
}

// measure runs the parts in order. A part that fails keeps the rows that it has, and does not stop the others. The
// report is saved after each part, unless jsonPath is empty.
func (b *bench) measure(ctx context.Context, parts []part, jsonPath string) error {
	var errs []error
	for _, p := range parts {
		b.part, b.exits = p.name, nil
		began := time.Now()
		err := ctx.Err()
		if err == nil {
			err = p.run(ctx)
		}
		if err != nil {
			err = errors.Join(err, errors.Join(b.exits...))
			b.say("%s failed: %v", p.name, err)
			b.report.Failed = append(b.report.Failed, p.name)
			errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
		}
		b.say("%s took %.0f s", p.name, time.Since(began).Seconds())
		if jsonPath != "" {
			errs = append(errs, b.report.writeJSON(jsonPath))
		}
	}
	return errors.Join(errs...)
}

// say shows progress.
func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%4.0f s  %s\n", time.Since(b.began).Seconds(), fmt.Sprintf(format, args...))
}

func (b *bench) compare(cs ...*Comparison) {
	for _, c := range cs {
		c.finish()
		c.Part = b.part
		b.report.Comparisons = append(b.report.Comparisons, *c)
	}
}

func (b *bench) figure(fs ...*Figure) {
	for _, f := range fs {
		f.Part = b.part
		b.report.Figures = append(b.report.Figures, *f)
	}
}

// up builds a topology that ends with this process, however that ends.
func (b *bench) up(ctx context.Context, topology, name string, change ...func(*lab.Options)) (*lab.Lab, error) {
	t, err := lab.Load(topology)
	if err != nil {
		return nil, err
	}
	o := lab.Options{
		Name: name, StateRoot: b.stateRoot, BinDir: b.binDir, Ephemeral: true,
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for _, f := range change {
		f(&o)
	}
	return lab.Up(ctx, t, o)
}

// down takes a lab down; ctx may have ended.
func (b *bench) down(ctx context.Context, l *lab.Lab) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	b.exits = append(b.exits, exitedAgents(ctx, l)...)
	if err := l.Down(ctx); err != nil {
		b.say("taking lab %s down: %v", l.Name, err)
	}
}
