package iptables

import (
	"log/slog"
	"testing"
)

// Legacy iptables has no notifications, so only the resync repairs it.
func TestFirstResync(t *testing.T) {
	r, err := New(Config{Family: IPv4, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if r.loop.Resync != resyncWhereNotKnown {
		t.Errorf("the first resync is due after %s, want %s", r.loop.Resync, resyncWhereNotKnown)
	}
}
