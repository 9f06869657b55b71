package enforce

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func (k *kernel) wasOpen(iface string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.opened[iface]
}

// TestNoIntermediateState runs every call that flushes the engine while a running pod is known and its policy is not.
// The backend must not get the pod without its policy, not even in a delta that a later one corrects.
func TestNoIntermediateState(t *testing.T) {
	other, _ := pod("other", "10.0.0.2")
	for name, flush := range map[string]func(*world){
		"DEL":       func(w *world) { w.Detach(other) },
		"ADD":       func(w *world) { _ = w.attach(other) },
		"Grant":     func(w *world) { w.Grant("calidb", []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}) },
		"an update": func(w *world) { w.policies.SetNamespace(model.Namespace{Name: "more"}); w.policies.Flush() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				db, object := pod("db", "10.0.0.1")
				w.Restore(db)
				w.use()
				w.policies.SetNamespace(model.Namespace{Name: "default"})
				w.policies.SetPod(object)
				w.policies.SetPending([]string{"networkpolicies"})
				w.policies.Flush()
				flush(w)
				w.policies.Set(only("db", "web"))
				w.policies.SetPending(nil)
				w.policies.Flush()
				if ep, _ := w.kernel.endpoint("calidb"); len(ep.Ingress.Tiers) != 1 || w.kernel.wasOpen("calidb") {
					t.Errorf("ingress %+v, open before: %t", ep.Ingress, w.kernel.wasOpen("calidb"))
				}
			})
		})
	}
}

// TestMergeRandomWalk opens and closes the gate at random. After each release the backend must have the engine's state.
func TestMergeRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	engine, g, backend := policy.New(policy.Config{}), newGate(), policy.NewProgram()
	source := watch.NewPolicies(options, func(u *watch.PolicyUpdate) {
		if err := u.Apply(engine); err != nil {
			t.Fatal(err)
		}
	}, func() {})
	source.SetNamespace(model.Namespace{Name: "default"})
	source.SetPending(nil)
	app := func() string { return fmt.Sprint("a", rng.IntN(3)) }
	for step := range 3000 {
		n := rng.IntN(6)
		ep := model.PolicyEndpoint{
			ID: model.PolicyEndpointID{Namespace: "default", Name: fmt.Sprint("p", n)}, Interface: fmt.Sprint("cali", n),
			Labels: map[string]string{"app": app()}, Addresses: addresses(fmt.Sprint("10.0.0.", 1+rng.IntN(8))),
		}
		switch rng.IntN(6) {
		case 0:
			source.Remove(only("", app()).Key)
		case 1:
			engine.RemoveEndpoint(ep.ID)
		case 2:
			source.Set(only(app(), app()))
		default:
			if err := engine.SetEndpoint(ep); err != nil {
				t.Fatal(err)
			}
		}
		source.Flush()
		g.hold(engine.Flush())
		g.inputs = inputs{policies: true, references: rng.IntN(6) == 0}
		deltas, open := g.release()
		if !open {
			continue
		}
		for _, d := range deltas {
			for _, s := range d.NewSets {
				delete(backend.Sets, s.ID) // backends replace a set
			}
			if err := backend.Apply(d); err != nil {
				t.Fatalf("step %d: %v", step, err)
			}
		}
		want := policy.NewProgram()
		if err := want.Apply(engine.Whole()); err != nil {
			t.Fatal(err)
		}
		if len(deltas) > 1 || !reflect.DeepEqual(backend, want) {
			t.Fatalf("step %d: after %d deltas the backend has\n%+v\nwant\n%+v", step, len(deltas), backend, want)
		}
	}
}

// TestLostEndpoints checks that no rule changes until the pods that are missing from the journal are restored. A pod
// that remains unidentified has all traffic denied.
func TestLostEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pods.unidentified = func(ep model.Endpoint) bool { return ep.Pod == "" }
		db, object := pod("db", "10.0.0.1")
		unidentified, _ := pod("stranger", "10.0.0.2")
		lost := db
		lost.Namespace, lost.Pod, unidentified.Namespace, unidentified.Pod = "", "", "", ""
		w.Recovering(true)
		w.Restore(lost, unidentified)
		w.use()
		w.policies.SetNamespace(model.Namespace{Name: "default"})
		w.policies.SetPod(object)
		w.policies.Set(only("db", "web"))
		w.policies.SetPending(nil)
		w.policies.Flush()
		if st := w.Status(); st.Synced || !st.Waiting || len(st.Missing) != 1 {
			t.Errorf("before the recovery: %+v", st)
		}
		w.Restore(db)
		w.Recovering(false)
		if ep, _ := w.kernel.endpoint("calidb"); len(ep.Ingress.Tiers) != 1 || w.kernel.wasOpen("calidb") {
			t.Errorf("restored pod: %+v", ep.Ingress)
		}
		if ep, _ := w.kernel.endpoint("calistranger"); ep.Ingress.Default != policy.Deny || ep.Egress.Default != policy.Deny {
			t.Errorf("unidentified pod: %+v", ep)
		}
	})
}

// TestNoRulesOfAPredecessor checks that a new pod does not start with the rules of an earlier pod that had the same
// interface name.
func TestNoRulesOfAPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		web, _ := pod("web", "10.0.0.1")
		w.Restore(web)
		w.use()
		if err := w.attach(web); err != nil {
			t.Errorf("repeated ADD: %v", err)
		}
		w.Detach(web)
		web.Key.ContainerID, web.PodUID = "c-2", "u-2"
		if err := w.attach(web); err == nil {
			t.Error("a pod was attached to the rules of its predecessor")
		}
	})
}
