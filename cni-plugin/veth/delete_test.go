package veth

import (
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRemoveThenWire checks that both ends are gone when Remove returns, and that their names are free at once. Several
// pods run in parallel, so each Remove also receives the notifications of other links.
func TestRemoveThenWire(t *testing.T) {
	w := newWirer(t)
	var pods sync.WaitGroup
	for i := range 4 {
		ns := sandbox.Pod(t)
		s := spec(t, fmt.Sprint("again", i), ns)
		pods.Go(func() {
			for range 15 {
				if l, err := w.Wire(s); err != nil || !l.Created {
					t.Errorf("Wire: %+v, %v; want a new link", l, err)
					return
				}
				if err := w.Remove(s.HostName, s.Owner); err != nil {
					t.Error(err)
				}
				if _, err := net.InterfaceByName(s.HostName); err == nil {
					t.Errorf("%s exists after Remove", s.HostName)
				}
				if sandbox.Do(ns, func() error { _, err := net.InterfaceByName(s.PodName); return err }) == nil {
					t.Errorf("the pod's %s exists after Remove", s.PodName)
				}
			}
		})
	}
	pods.Wait()
	sandbox.Until(t, "all requests have returned", func() bool { return len(w.deletions) == 0 })
}

// TestDeleteLinkFails checks that an error is returned when no notification arrives.
func TestDeleteLinkFails(t *testing.T) {
	w := newWirer(t)
	if err := w.deleteLink(1 << 30); !gone(err) {
		t.Errorf("deleting a missing link: %v, want ENODEV", err)
	}
	if err := w.deleteLink(1); err == nil || gone(err) {
		t.Errorf("deleting the loopback: %v, want a refusal", err)
	}
}
