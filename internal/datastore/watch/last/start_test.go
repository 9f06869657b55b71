package last

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	networkingv1 "k8s.io/api/networking/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestPolicyKeeperStartsBehind checks that policy stays pending if watches are interrupted during startup. Local pods
// are held back then. Treating the rest as complete would drop their traffic and remove their limits (I3).
func TestPolicyKeeperStartsBehind(t *testing.T) {
	var last *watch.PolicyUpdate
	k := NewPolicyKeeper(filepath.Join(t.TempDir(), "policy.json"), "n1", slog.New(slog.DiscardHandler), func(u *watch.PolicyUpdate) { last = u })
	for _, step := range []struct {
		name     string
		update   watch.PolicyUpdate
		complete bool
	}{
		{"initial sync is incomplete", watch.PolicyUpdate{Pending: []string{"pods"}}, false},
		{"synced, but a watch is interrupted", watch.PolicyUpdate{Behind: true}, false},
		{"the watch resumed", watch.PolicyUpdate{}, true},
		{"interrupted again after running pods were published", watch.PolicyUpdate{Behind: true}, true},
	} {
		k.Publish(&step.update)
		if complete := len(last.Pending) == 0; complete != step.complete {
			t.Errorf("%s: pending are %q, want complete: %t", step.name, last.Pending, step.complete)
		}
	}
}

// TestPolicyKeeperRecalledBehind checks that cached policy is not replaced while the source is behind, because the
// source's pods can be newer than its policies (I2).
func TestPolicyKeeperRecalledBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "policy.json")
		if err := os.WriteFile(path, []byte("{\"Form\":1,\"Node\":\"n1\"}\n{\"namespace\":{\"Name\":\"old\"}}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		a := live(t, path)
		a.policies.SetPending([]string{"pods"})
		a.see("the cached policy", func() bool { return a.recalled })

		a.policies.SetBehind(true)
		a.policies.SetPod(&watch.Pod{Namespace: "prod", Name: "db", UID: "u", Labels: map[string]string{"app": "db"}, Addresses: address("10.0.0.1")})
		a.policies.SetPending(nil)
		a.policies.Set(object(t, &v3.GlobalNetworkPolicy{}, `{metadata: {name: hosts}, spec: {selector: has(host)}}`))
		a.policies.Set(object(t, &v3.HostEndpoint{}, `{metadata: {name: h, labels: {host: ""}}, spec: {node: n1, interfaceName: eth0}}`))
		a.see("the policy that was set after the pod", func() bool { return a.applies(model.PolicyGlobal, "", "hosts") == 1 })

		a.policies.Set(object(t, &networkingv1.NetworkPolicy{}, db))
		a.policies.SetBehind(false)
		a.see("the pod with its policy", func() bool { return !a.recalled && a.applies(model.PolicyKubernetes, "prod", "db") == 1 })
		if len(a.open) > 0 {
			t.Errorf("pods were published before their policy: %v", a.open)
		}
	})
}
