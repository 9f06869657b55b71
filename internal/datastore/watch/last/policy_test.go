package last

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

var policyOptions = watch.Options{Node: "n1", NamespaceLabels: true, Policy: true, Interface: func(_, pod string) string { return "cali" + pod }}

// agent is one life of an agent: policy goes through a keeper to an engine.
type agent struct {
	t        *testing.T
	policies *watch.Policies
	stop     func()

	mu       sync.Mutex
	engine   *policy.Engine
	program  *policy.Program
	updates  int
	whole    bool // the last update had nothing pending
	recalled bool
	// open: the interfaces that were ever known with their pod's object and without the policy "db".
	open map[string]bool
}

func live(t *testing.T, path string) *agent {
	t.Helper()
	a := &agent{t: t, engine: policy.New(policy.Config{}), program: policy.NewProgram(), open: map[string]bool{}}
	keeper := NewPolicyKeeper(path, "n1", slog.New(slog.DiscardHandler), func(u *watch.PolicyUpdate) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if err := u.Apply(a.engine); err != nil {
			t.Error(err)
		}
		if err := a.program.Apply(a.engine.Flush()); err != nil {
			t.Error(err)
		}
		for _, ep := range a.engine.Endpoints() {
			if strings.HasPrefix(ep.Interface, "cali") && a.applies(model.PolicyKubernetes, "prod", "db") == 0 {
				a.open[ep.Interface] = true
			}
		}
		a.updates++
		a.whole, a.recalled = len(u.Pending) == 0, u.Recalled
	})
	keeper.after = 50 * time.Millisecond
	a.policies = watch.NewPolicies(policyOptions, keeper.Publish, func() {})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { a.policies.Run(ctx) })
	running.Go(func() { keeper.Run(ctx) })
	a.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
	})
	t.Cleanup(a.stop)
	return a
}

func (a *agent) see(what string, ok func() bool) {
	a.t.Helper()
	seen := func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return ok()
	}
	if !(sandbox.Wait{}).Reached(seen) {
		a.t.Fatalf("not seen: %s; %d updates, whole %v, program %+v", what, a.updates, a.whole, a.program)
	}
}

func object(t *testing.T, obj metav1.Object, text string) *watch.Object {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), obj); err != nil {
		t.Fatal(err)
	}
	o := watch.Check(obj, policyOptions)
	if !o.Valid() {
		t.Fatal(o.Problems)
	}
	return o
}

func address(s string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(s)} }

const (
	db     = `{metadata: {namespace: prod, name: db}, spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]}}`
	global = `{metadata: {name: all}, spec: {selector: app == 'db', ingress: [{action: Pass}]}}`
	felix  = `{metadata: {name: default}, spec: {defaultEndpointToHostAction: Drop}}`
)

// tell is what a datastore that answers tells.
func (a *agent) tell() {
	a.policies.SetNamespace(model.Namespace{Name: "prod", Labels: map[string]string{"env": "prod"}})
	a.policies.Set(object(a.t, &networkingv1.NetworkPolicy{}, db))
	a.policies.Set(object(a.t, &v3.GlobalNetworkPolicy{}, global))
	a.policies.Set(object(a.t, &v3.FelixConfiguration{}, felix))
	a.policies.SetPod(&watch.Pod{Namespace: "prod", Name: "db", UID: "u1", Labels: map[string]string{"app": "db"}, Addresses: address("10.0.0.1")})
	a.policies.SetRemote(&watch.Pod{Namespace: "prod", Name: "web", Labels: map[string]string{"app": "web"}, Addresses: address("10.9.0.1")})
}

func (a *agent) applies(kind model.PolicyKind, namespace, name string) int {
	return a.engine.Applies(model.PolicyID{Kind: kind, Namespace: namespace, Name: name})
}

// TestPolicyKeeper: an agent that starts while the datastore is away enforces what the one
// before knew, and what is new or gone when the datastore answers again.
func TestPolicyKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "policy.json")
		first := live(t, path)
		first.tell()
		first.policies.SetPending(nil)
		first.see("the policies", func() bool {
			return first.applies(model.PolicyKubernetes, "prod", "db") == 1 && first.applies(model.PolicyGlobal, "", "all") == 1 && first.program.Host.EndpointToHost == model.EndpointToHostDrop
		})
		sandbox.Wait{}.Succeeds(t, func() error {
			m, err := LoadPolicy(path, "n1")
			if err == nil && m.Len() == 0 {
				return errors.New("nothing was written")
			}
			return err
		})
		first.stop()

		second := live(t, path)
		second.policies.SetPending([]string{"namespaces"})
		second.see("what the first one knew", func() bool { return second.whole && second.recalled && second.updates >= 3 })
		second.mu.Lock()
		if !reflect.DeepEqual(second.program.Host, first.program.Host) || !reflect.DeepEqual(second.program.Sets, first.program.Sets) || !reflect.DeepEqual(second.program.Chains, first.program.Chains) {
			t.Errorf("recalled\n%+v\nwant\n%+v", second.program, first.program)
		}
		if have, want := second.program.Endpoints["calidb"], first.program.Endpoints["calidb"]; !have.Equal(&want) {
			t.Errorf("recalled %+v, want %+v", have, want)
		}
		second.mu.Unlock()
		// The datastore sends its first objects. Nothing is removed before the sync is complete.
		second.policies.SetNamespace(model.Namespace{Name: "other"})
		second.see("a part", func() bool { return second.updates >= 4 })
		second.see("the policies still", func() bool {
			return second.applies(model.PolicyKubernetes, "prod", "db") == 1 && second.applies(model.PolicyGlobal, "", "all") == 1 && second.program.Host.EndpointToHost == model.EndpointToHostDrop
		})
		second.tell()
		second.policies.Remove(model.Object{Kind: "GlobalNetworkPolicy", Name: "all"})
		second.policies.Remove(model.Object{Kind: "FelixConfiguration", Name: "default"})
		second.policies.SetPending(nil)
		second.see("what the datastore told", func() bool {
			return second.whole && !second.recalled && second.applies(model.PolicyKubernetes, "prod", "db") == 1 && second.applies(model.PolicyGlobal, "", "all") == 0 &&
				second.program.Host.EndpointToHost == model.EndpointToHostAccept
		})
	})
}

// TestPolicyKeeperOrder: the objects of a node's pods are not passed on before the policies that may select them, in whatever
// order the watches are answered, and whether or not an earlier agent's policy is in force meanwhile.
func TestPolicyKeeperOrder(t *testing.T) {
	for _, earlier := range []bool{false, true} {
		t.Run(fmt.Sprintf("earlier=%v", earlier), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "policy.json")
				if earlier {
					if err := os.WriteFile(path, []byte("{\"Form\":1,\"Node\":\"n1\"}\n{\"namespace\":{\"Name\":\"old\"}}\n"), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				a := live(t, path)
				pod := func(name string) {
					a.policies.SetPod(&watch.Pod{Namespace: "prod", Name: name, UID: name, Labels: map[string]string{"app": "db"}, Addresses: address("10.0.0.1")})
				}
				a.policies.SetPending([]string{"networkpolicies"})
				pod("db")
				pod("gone")
				a.see("what is told first", func() bool { return a.updates >= 1 && (!earlier || a.recalled) })
				a.policies.RemovePod("prod", "gone")
				a.mu.Lock()
				before := a.updates
				a.mu.Unlock()
				a.policies.SetNamespace(model.Namespace{Name: "prod"})
				a.see("a part", func() bool { return a.updates > before })
				a.policies.Set(object(t, &networkingv1.NetworkPolicy{}, db))
				a.policies.SetPending(nil)
				a.see("the policy", func() bool { return a.whole && !a.recalled && a.applies(model.PolicyKubernetes, "prod", "db") == 1 })
				if len(a.open) > 0 {
					t.Errorf("pods were published before their policy: %v", a.open)
				}
			})
		})
	}
}

// TestPolicyKeeperBehind: while watches were interrupted, the objects of a node's new pods wait for policies that may be new,
// too; what was known of pods stays, and what is gone goes.
func TestPolicyKeeperBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := live(t, filepath.Join(t.TempDir(), "policy.json"))
		known := func(name string) func() bool {
			return func() bool {
				return slices.ContainsFunc(a.engine.Endpoints(), func(ep policy.Endpoint) bool { return ep.Interface == "cali"+name })
			}
		}
		pod := func(name string) {
			a.policies.SetPod(&watch.Pod{Namespace: "prod", Name: name, UID: name, Labels: map[string]string{"app": "db"}, Addresses: address("10.0.0.1")})
		}
		a.policies.SetNamespace(model.Namespace{Name: "prod"})
		a.policies.Set(object(t, &networkingv1.NetworkPolicy{}, strings.Replace(db, "name: db", "name: old", 1)))
		a.policies.SetPending(nil)
		a.policies.SetPod(&watch.Pod{Namespace: "prod", Name: "before", UID: "u", Addresses: address("10.0.0.2")})
		a.see("a pod", known("before"))
		clear(a.open)

		a.policies.SetBehind(true)
		pod("db")
		a.policies.RemovePod("prod", "before")
		a.see("that a pod is gone", func() bool { return !known("before")() })
		a.policies.Set(object(t, &networkingv1.NetworkPolicy{}, db))
		a.policies.SetBehind(false)
		a.see("the new pod", known("db"))
		if len(a.open) > 0 {
			t.Errorf("pods were published before their policy: %v", a.open)
		}
	})
}

// TestPolicyKeeperAnswered: a source that tells in time is not disturbed.
func TestPolicyKeeperAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "policy.json")
		if err := os.WriteFile(path, []byte("{\"Form\":1,\"Node\":\"n1\"}\n{\"namespace\":{\"Name\":\"old\"}}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		a := live(t, path)
		a.tell()
		a.policies.SetPending(nil)
		a.see("an update", func() bool { return a.updates == 1 && a.whole && !a.recalled })
		a.see("a write", func() bool { m, err := LoadPolicy(path, "n1"); return err == nil && m.Len() == 6 })
	})
}

// TestPolicyOfRelease: what release 0.1.0 kept is read, and written again as it was. Its endpoints were those of attached
// pods; what no object stands behind, a further interface and a pod that was not known, is left out.
func TestPolicyOfRelease(t *testing.T) {
	const path = "testdata/policy-3af8cfb.json"
	kept, err := LoadPolicy(path, "n1")
	if err != nil {
		t.Fatal(err)
	}
	u, err := kept.Update()
	if err != nil {
		t.Fatal(err)
	}
	engine := policy.New(policy.Config{})
	if err := u.Apply(engine); err != nil {
		t.Error(err)
	}
	engine.Flush()
	if eps := engine.Endpoints(); len(eps) != 2 || eps[0].Interface != "*" || eps[1].Interface != "calidb" {
		t.Errorf("endpoints %+v", eps)
	}
	if p := engine.Problems(); len(p) != 0 {
		t.Errorf("problems %v", p)
	}
	for id, want := range map[model.PolicyID]int{
		{Kind: model.PolicyKubernetes, Namespace: "prod", Name: "db"}: 1, {Kind: model.PolicyGlobal, Name: "all"}: 1,
	} {
		if n := engine.Applies(id); n != want {
			t.Errorf("%s is in force for %d endpoints, want %d", id, n, want)
		}
	}
	again := watch.NewPolicyMemory()
	if err := again.Keep(u); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")[1:]
	left := slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		return slices.ContainsFunc(again.Lines(), func(l []byte) bool {
			return strings.Replace(string(l), `,"LogLimit":"","LogBurst":0`, "", 1) == line // which are new since
		})
	})
	if again.Len() != len(lines)-2 || len(left) != 2 {
		t.Errorf("of %d things %d are written, and these were not as they were:\n%s", len(lines), again.Len(), strings.Join(left, "\n"))
	}
}

func TestLoadPolicyErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.json")
	if _, err := LoadPolicy(path, "n1"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	for name, text := range map[string]string{
		"empty": "", "another node": "{\"Form\":1,\"Node\":\"n2\"}\n", "another form": "{\"Form\":0,\"Node\":\"n1\"}\n",
		"cut off": "{\"Form\":1,\"Node\":\"n1\"}\n{\"tier\":", "of no form": "{\"Form\":1,\"Node\":\"n1\"}\n{\"other\":1}\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := LoadPolicy(path, "n1"); err == nil {
			t.Errorf("%s: %d things", name, m.Len())
		}
	}
}

// TestPolicyFileIsNeverOlder: the file is gone when a change is published, and returns only with complete input.
func TestPolicyFileIsNeverOlder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.json")
	exists := func() bool { _, err := os.Stat(path); return err == nil }
	keeper := NewPolicyKeeper(path, "n1", slog.New(slog.DiscardHandler), func(u *watch.PolicyUpdate) {
		if u.Len() > 0 && exists() {
			t.Error("a change is published while the file lacks it")
		}
	})
	policies := watch.NewPolicies(policyOptions, keeper.Publish, func() {})
	policies.SetPending(nil)
	for i, complete := range []bool{true, true, false, true} {
		keeper.Complete = func() bool { return complete }
		policies.SetNamespace(model.Namespace{Name: fmt.Sprint("n", i)})
		policies.Flush()
		if err := keeper.save(); err != nil || exists() != complete {
			t.Errorf("change %d: file exists: %t, %v", i, exists(), err)
		}
	}
	policies.SetBehind(true)
	if policies.Flush(); !exists() {
		t.Error("an outage without changes removed the file")
	}
}
