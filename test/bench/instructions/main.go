// Command instructions counts the instructions of one packet between two nodes, with and without flow offload. It runs
// itself in a virtual machine whose clock counts instructions, so the computer's load does not affect the result. Run
// it as root in the checkout, after `make build plugins`.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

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
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	var err error
	if os.Getenv(guestVariable) == "" {
		err = boot(ctx, *kernel)
	} else {
		err = report(ctx, *binDir)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "instructions:", err)
		os.Exit(1)
	}
}

// boot runs this program in the virtual machine.
func boot(ctx context.Context, kernel string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	code, err := vm.Run(ctx, vm.Config{
		Args: append([]string{self}, os.Args[1:]...), Env: []string{guestVariable + "=1", "CAUSEWAY_TEST_SLOW=5"},
		Kernel: kernel, CountInstructions: true, Timeout: 30 * time.Minute, Stdout: os.Stdout, Stderr: os.Stderr,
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
	fmt.Printf("Linux %s\n| path | instructions | of the normal path |\n|---|--:|--:|\n", release)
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
