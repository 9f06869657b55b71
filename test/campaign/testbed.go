package campaign

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"text/template"
	"time"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

//go:embed fabric
var fabricTemplates embed.FS

const (
	resync = 4 * time.Second // --resync of the agents
	// recoveryTimeout bounds every wait for the lab. It exceeds a ToR's restart and the longest idle hold time after BFD flaps.
	recoveryTimeout = 150 * time.Second
)

// Setup describes a lab. Name, BinDir and Out are required.
type Setup struct {
	Name      string
	BinDir    string            // binaries of `make build plugins`
	API       *apiserver.Server // an empty API server as the datastore; nil: a directory of manifests
	Deploy    string            // the repository's directory deploy; required with API
	NFTables  bool              // the first backend is nftables
	AnySource bool              // the policies use no set of prefixes
	// FlowOffload enables the flowtable on all interfaces. The kernel must have one.
	FlowOffload bool
	// EBPF enables the eBPF path of the offload, and makes the long flows busy. The kernel must have tcx.
	EBPF bool
	// WireGuard requires encryption, and checks that the ToRs see no clear packet between pods.
	WireGuard bool
	// Egress gives the pods egress addresses, and checks the source of the packets that reach a host outside.
	Egress bool
	// PodStream makes the policies select remote pods, which two replicas of the controller serve. It needs API.
	PodStream bool
	// Flows enables flow records, and compares them with the probes.
	Flows bool
	// DNS adds a rule with DNS names, and probes that resolve them.
	DNS bool
	// Balancer adds balanced Services, and connections to them from a host outside.
	Balancer bool
	// Links enables link probes that may leave uplinks, and checks that they run and raise no alarm.
	Links bool
	// Persistent adds StatefulSets and virtual machines that keep their addresses. It needs API.
	Persistent bool
	// Surroundings are the names of the surroundings of the lab; see ChooseSurroundings.
	Surroundings []string
	LogDir       string // optional: receives the logs of all daemons after a failure
	Out          io.Writer

	oldRelease bool // the first binaries have no pod stream
}

// testbed is a running lab with its pods, its probes and the history of its faults.
type testbed struct {
	Setup
	lab     *lab.Lab
	hosts   []*host
	store   datastore
	probes  *probes
	pods    *addressBook
	history history
	failed  violations

	captures    []*traffic.Capture // on the ToRs, with Setup.WireGuard
	wireGuardGo bool               // the nodes use wireguard-go

	standing map[string]bool // the lines of `problems` that the lab has without an outage

	kubernetes *kubernetes // nil with a directory
	replicas   []*process  // of the controller
	persistent persistent

	settingsMu sync.Mutex
	settings   settings
	// writtenFilter is the variant of the BGPFilter in the datastore.
	writtenFilter atomic.Int64

	torMu, datastoreMu sync.Mutex // held by the fault that has taken down a ToR or the datastore
	namesMu            sync.Mutex // held by the fault that has removed the rule with names
	background         sync.WaitGroup
}

// withTestbed builds the lab, calls f, and removes the lab.
func withTestbed(ctx context.Context, s Setup, bfd bool, f func(context.Context, *testbed) error) (err error) {
	dir, err := os.MkdirTemp("", "causeway-campaign-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := &testbed{Setup: s, pods: newAddressBook(), settings: settings{bfd: bfd, anySource: s.AnySource, largeSet: s.API == nil, nftables: s.NFTables, flowOffload: s.FlowOffload, wireGuard: s.WireGuard, egress: s.Egress}}
	b.settings.optional, b.settings.podStream, b.settings.flows = b.has(optionalEncryption), s.PodStream, s.Flows
	b.settings.balancer = s.Balancer
	b.settings.links = s.Links
	b.settings.persistent = s.Persistent
	b.settings.directory = s.API == nil
	topology, err := b.writeTopology(dir)
	if err != nil {
		return err
	}
	b.lab, err = lab.Up(ctx, topology, lab.Options{Name: s.Name, BinDir: s.BinDir, Ephemeral: true, NoAgents: true})
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer func() {
		if err = errors.Join(err, b.stopCaptures()); err != nil {
			err = errors.Join(err, b.saveLogs(ctx))
		}
		stop()
		b.background.Wait()
		err = errors.Join(err, b.lab.Down(context.WithoutCancel(ctx)))
	}()
	if err := b.start(running); err != nil {
		return fmt.Errorf("start the lab: %w", err)
	}
	return f(running, b)
}

var nodeNumbers = []int{1, 2, 3}

func (b *testbed) writeTopology(dir string) (*lab.Topology, error) {
	templates, err := template.ParseFS(fabricTemplates, "fabric/*")
	if err != nil {
		return nil, err
	}
	values := map[string]any{"Nodes": nodeNumbers, "BFD": b.settings.bfd, "Resync": lab.Slow(resync), "UnusualRoutes": b.has(unusualRoutes)}
	surrounded := len(b.Surroundings) > 0
	outside := b.Egress || b.PodStream || b.DNS || b.Balancer || b.Persistent || surrounded
	values["Balancer"] = b.Balancer
	values["EBPF"] = b.EBPF
	values["NamedRanges"] = choose(b.DNS, namedRanges, nil)
	values["Outside"], values["Summaries"], values["Routes"] = outside, surrounded, choose(surrounded, extraRoutes(), nil)
	// The nodes have no default route, and a reply from a second address needs a route to the egress address (docs/reference/egress.md).
	values["EgressSummary"] = b.Egress && b.has(secondAddress)
	values["Hosts"] = slices.Concat(nodeNumbers, choose(outside, []int{outsideNumber}, nil))
	for _, t := range templates.Templates() {
		var text strings.Builder
		if err := t.Execute(&text, values); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(dir, t.Name()), []byte(text.String()), 0o644); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(os.Chmod(dir, 0o755), os.MkdirAll(filepath.Join(dir, "shared", "manifests"), 0o755)); err != nil {
		return nil, err
	}
	return lab.Load(filepath.Join(dir, "campaign.clab.yml"))
}

// start fills the datastore, starts the agents, attaches the probes' pods and starts the probes.
func (b *testbed) start(ctx context.Context) (err error) {
	// The nodes set a sysctl of this module before a rule loads it. The command fails if the kernel has no modules.
	_ = exec.CommandContext(ctx, "modprobe", "nf_conntrack").Run()
	for _, i := range nodeNumbers {
		b.hosts = append(b.hosts, newHost(b.lab.Node(fmt.Sprint("n", i)), b.settings.bfd))
	}
	if err := b.startEncryption(ctx); err != nil {
		return err
	}
	if b.API == nil {
		d := &directory{path: filepath.Join(b.lab.Shared("shared"), "manifests")}
		b.store, err = d, d.writeNodes()
	} else {
		b.kubernetes, err = newKubernetes(ctx, b)
		b.store = b.kubernetes
	}
	if err != nil {
		return err
	}
	for _, o := range b.settings.objects() {
		if err := b.store.apply(ctx, o, 0); err != nil {
			return err
		}
	}
	if err := b.startEgress(ctx); err != nil {
		return err
	}
	if err := b.startController(ctx); err != nil {
		return err
	}
	for _, h := range b.hosts {
		if err := h.start(ctx, b); err != nil {
			return err
		}
	}
	if err := b.awaitConverged(ctx, 0); err != nil {
		return err
	}
	for _, h := range b.hosts {
		if err := b.addProbePods(ctx, h); err != nil {
			return err
		}
	}
	if err := b.startDNS(ctx); err != nil {
		return err
	}
	if err := b.startBalancer(ctx); err != nil {
		return err
	}
	if err := b.installSurroundings(ctx); err != nil {
		return err
	}
	if b.has(optionalEncryption) {
		if err := b.startCaptures(); err != nil {
			return err
		}
	}
	if err := b.checkPodStream(ctx); err != nil {
		return err
	}
	if b.probes, err = startProbes(ctx, b); err != nil {
		return errors.Join(err, b.describeProblems())
	}
	for _, h := range b.hosts {
		for range transientPods {
			if err := b.addTransientPod(ctx, h); err != nil {
				return err
			}
		}
	}
	return b.startPersistent(ctx)
}

// await polls until done returns nil, for recoveryTimeout at most.
func await(ctx context.Context, name string, done func() error) error {
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(recoveryTimeout))
	defer cancel()
	return fabric.Poll(ctx, name, done)
}

// awaitConverged returns when all nodes have been converged for d, counted from the call.
func (b *testbed) awaitConverged(ctx context.Context, d time.Duration) error {
	since := time.Now()
	return await(ctx, "convergence", func() error {
		if _, ok := stableAt(b.hosts, since, converged, d); ok {
			return nil
		}
		errs := []error{errors.New("not stable")}
		for _, h := range b.hosts {
			errs = append(errs, h.health.trouble())
		}
		return errors.Join(errs...)
	})
}

// sleep waits for d or until ctx is canceled.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// saveLogs copies the daemons' logs and the nodes' state to LogDir.
func (b *testbed) saveLogs(ctx context.Context) error {
	if b.LogDir == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	var errs []error
	for _, n := range b.lab.Nodes() {
		dir := filepath.Join(b.LogDir, n.Name())
		errs = append(errs, os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(filepath.Join(n.StateDir(), "logs"))))
		empty, _ := filepath.Glob(filepath.Join(dir, "pod-*.log"))
		for _, file := range empty {
			errs = append(errs, os.Remove(file))
		}
		// A ToR lacks some of these commands; their errors are part of the file.
		state, _ := n.Exec(ctx, "sh", "-c", "exec 2>&1; causewayctl --json status; ip route show table all; ip rule; ip -6 rule; wg; ip -d -s link; conntrack -S; timeout 10 nft list ruleset; conntrack -L; conntrack -L -f ipv6; ipset save; nstat -as")
		errs = append(errs, os.WriteFile(filepath.Join(dir, "state.txt"), []byte(state), 0o644))
	}
	fmt.Fprintln(b.Out, "logs are in", b.LogDir)
	return errors.Join(errs...)
}
