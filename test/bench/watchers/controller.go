package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

// replicas is the chart's number of controller replicas.
const replicas = 2

// controllers are the processes of `causeway controller`.
type controllers []*exec.Cmd

// startControllers returns when all replicas serve the pods. The caller stops them, also after an error.
func (b *bench) startControllers(ctx context.Context, dir string) error {
	for i := range replicas {
		token, err := b.installation.Token(ctx, nodeName(i), "causeway-controller")
		if err != nil {
			return err
		}
		kubeconfig := filepath.Join(dir, fmt.Sprint("kubeconfig", i))
		if err := os.WriteFile(kubeconfig, kubelab.Kubeconfig(token), 0o600); err != nil {
			return err
		}
		cmd := exec.Command(b.program, "controller", "--kubeconfig", kubeconfig, "--health-address=127.0.0.1:0",
			"--pod-stream-address", streamAddress(i), "--pod-stream-min-nodes=0")
		cmd.Env = []string{} // the controller rejects the tests' CAUSEWAY_ variables
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if b.verbose {
			cmd.Stderr = os.Stderr
		}
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("%w; run `make build`, or set --program", err)
		}
		b.controllers = append(b.controllers, cmd)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return poll(ctx, "the controller's replicas (--verbose prints their logs)", func() bool {
		o, err := b.clients.Dynamic.Resource(nodeshard.Resource).Get(ctx, nodeshard.ReplicasName, metav1.GetOptions{})
		if err != nil {
			return false
		}
		list, _, _ := unstructured.NestedSlice(o.Object, "replicas")
		return len(list) == replicas
	})
}

func streamAddress(replica int) string { return fmt.Sprintf("127.0.0.%d:5473", replica+2) }

func (c controllers) stop() {
	for _, cmd := range c {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	}
}

// usage returns the CPU time of all replicas in seconds, and the largest resident memory of one in bytes.
func (c controllers) usage() (cpu, memory float64, err error) {
	for _, cmd := range c {
		p, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			return 0, 0, err
		}
		stat, err := p.Stat()
		if err != nil {
			return 0, 0, err
		}
		cpu, memory = cpu+stat.CPUTime(), max(memory, float64(stat.ResidentMemory()))
	}
	return cpu, memory, nil
}
