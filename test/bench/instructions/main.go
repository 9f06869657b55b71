// Command instructions counts the instructions of one packet between two nodes, with and without flow offload. It runs
// itself in a virtual machine whose clock counts instructions, so the computer's load does not affect the result. Run
// it as root in the checkout, after `make build plugins`.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/bench/publish"
	"github.com/causeway-net/causeway/test/bench/revision"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/vm"
)

// guestVariable is set in the virtual machine.
const guestVariable = "CAUSEWAY_COUNTS_INSTRUCTIONS"

func main() {
	lab.Reexec()
	vm.Reexec()
	kernel := flag.String("kernel", vm.KernelRelease, "release, newest, or a Debian `suite`")
	binDir := flag.String("bin", "bin", "`directory` with the programs to measure")
	docs := flag.String("docs", "docs/reference/benchmarks.md", "`file` whose section --update replaces")
	update := flag.Bool("update", false, "write the results into the page")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	var err error
	switch {
	case os.Getenv(guestVariable) != "":
		err = report(ctx, *binDir)
	case *update:
		err = updatePage(ctx, *kernel, *docs)
	default:
		err = boot(ctx, *kernel, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "instructions:", err)
		os.Exit(1)
	}
}

// updatePage counts the instructions, and writes the table into the page at path.
func updatePage(ctx context.Context, kernel, path string) error {
	commit := revision.Describe()
	var table strings.Builder
	if err := boot(ctx, kernel, io.MultiWriter(os.Stdout, &table)); err != nil {
		return err
	}
	text := fmt.Sprintf("Measured on commit %s, under QEMU with %s", commit, table.String())
	return publish.Write(path, publish.Parts("instructions"), text)
}

// boot runs this program in the virtual machine.
func boot(ctx context.Context, kernel string, stdout io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	code, err := vm.Run(ctx, vm.Config{
		Args: append([]string{self}, os.Args[1:]...), Env: []string{guestVariable + "=1", "CAUSEWAY_TEST_SLOW=5"},
		Kernel: kernel, CountInstructions: true, Timeout: 30 * time.Minute, Stdout: stdout, Stderr: os.Stderr,
	})
	if err == nil && code != 0 {
		return fmt.Errorf("exit code %d in the virtual machine", code)
	}
	return err
}

// report prints one row for each path.
func report(ctx context.Context, binDir string) error {
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return err
	}
	b, err := up(ctx, binDir) // the lab ends with the machine
	if err != nil {
		return err
	}
	fmt.Printf("Linux %s.\n\n| path | instructions | of the normal path |\n|---|--:|--:|\n", strings.TrimSpace(string(release)))
	var normal float64
	for i, step := range []struct {
		name    string
		prepare func(context.Context) (path, error)
	}{
		{"normal path, with policy", b.normal},
		{"flow offload", b.offloaded},
		{"flow offload, replies on the other uplink", b.asymmetric},
		{"plain routing between pods, without netfilter", b.plain},
		{"host to host, without netfilter", b.hosts},
	} {
		p, err := step.prepare(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		count, err := p.count(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		if i == 0 {
			normal = count
		}
		fmt.Printf("| %s | %.0f | %.2f |\n", step.name, count, count/normal)
	}
	return nil
}
