package enforce

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// lateNames holds all deltas while its capture is starting.
type lateNames struct{ starting atomic.Bool }

func (*lateNames) Wrap(b Backend) Backend                      { return b }
func (n *lateNames) Ready(*policy.Delta) bool                  { return !n.starting.Load() }
func (*lateNames) Resolved(_, _ netip.Addr) domain.Resolutions { return nil }
func (*lateNames) Reads(netip.Addr) bool                       { return false }

// A held delta blocks no update, no DEL and no status. The backend gets the net change afterwards.
func TestHeldForNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, names := newWorld(t), &lateNames{}
		w.mu.Lock()
		w.Enforcer.cfg.Names = names
		w.mu.Unlock()
		db, dbObject := pod("db", "10.0.0.1")
		web, webObject := pod("web", "10.0.0.2")
		w.Restore(db, web)
		w.use()
		w.policies.SetNamespace(model.Namespace{Name: "default"})
		w.policies.SetPod(dbObject)
		w.policies.SetPod(webObject)
		w.policies.SetPending(nil)
		w.sees("the first rules", func() bool { return w.Status().Synced })

		names.starting.Store(true)
		w.policies.Set(only("db", "web"))
		w.policies.Flush()
		w.Detach(web)
		if !w.Status().Synced {
			t.Error("the status no longer shows the rules in the kernel")
		}
		if ep, _ := w.kernel.endpoint("calidb"); len(ep.Ingress.Tiers) != 0 {
			t.Errorf("the backend has the held policy: %+v", ep.Ingress)
		}

		names.starting.Store(false)
		w.Resume()
		if ep, _ := w.kernel.endpoint("calidb"); len(ep.Ingress.Tiers) != 1 {
			t.Errorf("the backend lacks the policy: %+v", ep.Ingress)
		}
		if _, found := w.kernel.endpoint("caliweb"); found {
			t.Error("the backend has the deleted pod")
		}
	})
}
