package iptables_test

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// racingKernel is a Kernel that calls the function in by once, just before a hook rule is written. It simulates another
// process that changes iptables concurrently.
type racingKernel struct {
	iptables.Kernel
	by atomic.Pointer[func()]
}

func (o *racingKernel) Restore(ctx context.Context, script []byte) error {
	if bytes.Contains(script, []byte("-I INPUT")) {
		if by := o.by.Swap(nil); by != nil {
			(*by)()
		}
	}
	return o.Kernel.Restore(ctx, script)
}

// TestDeletedDuringRepair simulates `iptables -F; iptables -X`. That can delete a chain after the reconciler reads the
// table and before it writes the hook rule that jumps to the chain. The rejected hook rule must be retried before the
// next resync.
func TestDeletedDuringRepair(t *testing.T) {
	r := realRig(t, iptables.IPv4, iptables.NFT)
	kernel := &racingKernel{Kernel: r.kernel}
	rec, err := iptables.New(iptables.Config{Family: iptables.IPv4, Kernel: kernel, Log: discard(), Resync: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- rec.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	rec.Set(iptables.Filter, iptables.TableState{Chains: []iptables.Chain{chain("cali-empty")}, Hooks: []iptables.Hook{hook("INPUT", "-j cali-empty")}})
	wait(t, rec)

	kernel.by.Store(new(func() {
		if err := r.foreign("*filter\n-X cali-empty\nCOMMIT\n"); err != nil {
			t.Error(err)
		}
	}))
	r.must(t, "*filter\n-F INPUT\nCOMMIT\n")
	poll.Eventually(t, func() string {
		if got := r.chain(iptables.Filter, "INPUT"); len(got) != 1 {
			return fmt.Sprintf("INPUT has %q: %v", got, rec.Status().Err)
		}
		return ""
	})
}
