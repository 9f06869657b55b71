// Command campaign runs the fault campaign of test/campaign, with one lab for each datastore and backend.
// Run it as root from the root of the repository.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/causeway-net/causeway/test/campaign"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

var allLabs = []string{"folder-iptables", "folder-nftables", "kubernetes-iptables", "kubernetes-nftables"}

var (
	seed      = flag.Uint64("seed", 0, "seed of the faults; 0: a new one under make campaign, and otherwise 1")
	faults    = flag.Int("faults", 300, "number of faults for each lab")
	duration  = flag.Duration("duration", 0, "apply faults for at least this time; replaces -faults")
	labs      = flag.String("labs", "", "labs to run at the same time: datastore and first backend; without -labs and -lab: "+strings.Join(allLabs, ","))
	kinds     = flag.String("kinds", "", "apply only these kinds of fault, of: "+strings.Join(campaign.Kinds(), ","))
	except    = flag.String("except", "", "omit these kinds of fault")
	keepGoing = flag.Bool("keep-going", false, "go on after a round with unexcused packets")
	excused   = flag.Float64("max-excused", 0, "fail if more than this percentage of a lab's packets is under an excuse; 0: only the limits for any seed")
	offload   = flag.Bool("flow-offload", false, "enable nftablesFlowTableOffload; needs a kernel with a flowtable")
	ebpf      = flag.Bool("ebpf", false, "offload busy connections with eBPF; needs Linux 6.6")
	wireGuard = flag.Bool("wireguard", false, "require WireGuard, add its faults, and fail if a ToR sees a clear packet between pods")
	podStream = flag.Bool("pod-stream", false, "select remote pods that the controller serves, and add the controller's faults; needs Kubernetes")
	egress    = flag.Bool("egress", false, "use egress addresses, add their faults, and fail if a packet leaves with another source")
	flows     = flag.Bool("flows", false, "record flows, add their faults, and fail if a connection is neither recorded once nor in a gap")
	dns       = flag.Bool("dns", false, "allow a port by DNS name, add its faults, and probe queries, allowed names and forbidden names")
	balancer  = flag.Bool("balancer", false, "balance two Services, add their faults, and fail if a connection from outside is reset or changes its pod")
	links     = flag.Bool("links", false, "run link probes that may leave uplinks, and fail if they stop or raise an alarm")
	keep      = flag.Bool("persistent", false, "move StatefulSets' pods, migrate virtual machines, and fail if an address changes, is duplicated or leaks; needs Kubernetes")
	surround  = flag.String("surroundings", "random", "random (from the seed), all, none, or some of: "+strings.Join(campaign.Surroundings(), ","))
	bin       = flag.String("bin", "bin", "directory of the binaries")
	logs      = flag.String("logs", filepath.Join(os.TempDir(), "causeway-campaign-logs"), "directory for the logs of a failed lab")
	child     = flag.String("child", "", "internal: run this lab in this process")
)

func main() {
	lab.Reexec()
	var specs []string
	flag.Func("lab", "add a lab with its own flags, as in folder-nftables+egress+except=drain; repeatable", func(spec string) error {
		specs = append(specs, spec)
		return nil
	})
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if *child != "" {
		err = runOne(ctx)
	} else {
		err = runAll(ctx, append(splitList(*labs), specs...))
	}
	stop()
	if err != nil {
		fmt.Println(failPrefix + err.Error())
		os.Exit(1)
	}
}

// labFlags are the flags that one lab can set for itself.
var labFlags = []string{"wireguard", "egress", "pod-stream", "flows", "dns", "balancer", "links", "persistent", "flow-offload", "ebpf", "kinds", "except", "surroundings"}

// parseLab splits NAME+FLAG+FLAG=VALUE into the name and the flags, which replace those of the command line.
func parseLab(spec string) (name string, flags []string, err error) {
	parts := strings.Split(spec, "+")
	if !slices.Contains(allLabs, parts[0]) {
		return "", nil, fmt.Errorf("unknown lab %q; choose from %s", parts[0], strings.Join(allLabs, ","))
	}
	for _, part := range parts[1:] {
		key, _, hasValue := strings.Cut(part, "=")
		if !slices.Contains(labFlags, key) {
			return "", nil, fmt.Errorf("lab %s: unknown flag %q; choose from %s", spec, key, strings.Join(labFlags, ","))
		}
		if !hasValue && (key == "kinds" || key == "except" || key == "surroundings") {
			return "", nil, fmt.Errorf("lab %s: write %s=NAME,NAME", spec, key)
		}
		flags = append(flags, "-"+part)
	}
	return parts[0], flags, nil
}

// runAll starts one process for each lab. Each has its own network namespace, for its API server.
func runAll(ctx context.Context, names []string) error {
	if len(names) == 0 {
		names = allLabs
	}
	for _, name := range names {
		if _, _, err := parseLab(name); err != nil {
			return err
		}
	}
	if *faults < 1 {
		return fmt.Errorf("-faults %d: want 1 or more", *faults)
	}
	if *excused < 0 || *excused > 100 {
		return fmt.Errorf("-max-excused %g: want a percentage from 0 to 100", *excused)
	}
	if *seed == 0 {
		*seed = sandbox.Seed()
	}
	fmt.Println("seed", *seed)
	var running sync.WaitGroup
	totals, errs := make([]campaign.Totals, len(names)), make([]error, len(names))
	for i, name := range names {
		running.Go(func() {
			if totals[i], errs[i] = startChild(ctx, name); errs[i] != nil {
				errs[i] = fmt.Errorf("-lab %s -seed %d: %w", name, *seed, errs[i])
			}
		})
	}
	running.Wait()
	var sum campaign.Totals
	for _, t := range totals {
		sum.Add(t)
	}
	fmt.Println("total:", sum)
	fmt.Print(sum.ExcuseTable())
	return errors.Join(errs...)
}

// totalsPrefix begins the line on which a child prints its totals as JSON.
const totalsPrefix = "totals "

// failPrefix begins the error of a run. The parent repeats the first failureLines of a child's error, so that the end of
// the output has the cause.
const failPrefix, failureLines = "FAIL: ", 7

func startChild(ctx context.Context, name string) (totals campaign.Totals, err error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", append(slices.Clone(os.Args[1:]), "-child", name, "-seed", fmt.Sprint(*seed))...)
	// The scheduler may divide the CPU by session (autogroups). In one session the probes of all labs would get the share of one daemon.
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setsid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return totals, err
	}
	if err := cmd.Start(); err != nil {
		return totals, fmt.Errorf("%w (the campaign needs root)", err)
	}
	var failure []string
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), totalsPrefix); ok {
			err = json.Unmarshal([]byte(text), &totals)
			continue
		}
		fmt.Printf("%s: %s\n", name, lines.Text())
		if first, found := strings.CutPrefix(lines.Text(), failPrefix); found || len(failure) > 0 && len(failure) < failureLines {
			failure = append(failure, first)
		}
	}
	if err = errors.Join(err, cmd.Wait()); err != nil && len(failure) > 0 {
		err = fmt.Errorf("%w: %s", err, strings.Join(failure, "\n"))
	}
	return totals, err
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func runOne(ctx context.Context) error {
	name, flags, err := parseLab(*child)
	if err != nil {
		return err
	}
	if err := flag.CommandLine.Parse(flags); err != nil {
		return err
	}
	datastore, backend, _ := strings.Cut(name, "-")
	cfg := campaign.Config{
		Setup: campaign.Setup{
			Name: fmt.Sprint("campaign-", os.Getpid()), BinDir: *bin, Deploy: "deploy", NFTables: backend == "nftables",
			LogDir: filepath.Join(*logs, *child), Out: os.Stdout, FlowOffload: *offload, WireGuard: *wireGuard, Egress: *egress, PodStream: *podStream, Flows: *flows, DNS: *dns,
			Balancer: *balancer, Links: *links, Persistent: *keep, EBPF: *ebpf,
		},
		Seed: *seed, Stream: uint64(slices.Index(allLabs, name)), Faults: *faults, Duration: *duration, KeepGoing: *keepGoing,
		Kinds: splitList(*kinds), Except: splitList(*except), MaxExcused: *excused,
	}
	if cfg.Surroundings, err = campaign.ChooseSurroundings(*surround, cfg); err != nil {
		return err
	}
	fmt.Println("surroundings:", cmp.Or(strings.Join(cfg.Surroundings, ","), "none"))
	if datastore == "kubernetes" {
		dir, err := os.MkdirTemp("", "causeway-apiserver-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if cfg.API, err = apiserver.Start(dir); err != nil {
			return err
		}
		defer cfg.API.Stop()
	}
	totals, err := campaign.Run(ctx, cfg)
	fmt.Print(totalsPrefix)
	return errors.Join(err, json.NewEncoder(os.Stdout).Encode(totals))
}
