package iptables_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// starting is a Kernel whose backend detection blocks until the context is cancelled.
type starting struct {
	iptables.Kernel
	called chan struct{}
}

func (s starting) Backend(ctx context.Context) (iptables.Backend, error) {
	close(s.called)
	<-ctx.Done()
	return iptables.Auto, ctx.Err()
}

func (starting) Watch(context.Context, func(), func([]iptables.Change)) error {
	return iptables.ErrUnwatchable
}

// TestCanceledRound checks that a cancelled reconciliation is not reported as an error in Status.
func TestCanceledRound(t *testing.T) {
	k := starting{called: make(chan struct{})}
	r, err := iptables.New(iptables.Config{Family: iptables.IPv4, Log: slog.New(slog.DiscardHandler), Kernel: k})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	<-k.called
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if err := r.Status().Err; err != nil {
		t.Errorf("shown as a failure: %v", err)
	}
}
