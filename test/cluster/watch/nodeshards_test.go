package watch_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/nodeshards"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
)

// publishShards runs a controller with only the NodeShard loop, until stop is called or the test ends.
func publishShards(t *testing.T, renewSeconds int) (stop func()) {
	t.Helper()
	c, err := controller.New(controller.Config{
		Clients: clients(t, server.Config), Namespace: "kube-system", Identity: "test", Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Loops: []controller.Loop{nodeshards.Loop{RenewSeconds: renewSeconds}},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func (r *running) awaitSource(source, fault string) {
	r.t.Helper()
	eventually(r.t, "nodes from "+source+" "+fault, func() bool {
		st := r.Status()
		return st.Synced && st.Nodes == source && strings.Contains(st.NodesFault, fault)
	}, func() string { return fmt.Sprintf("%+v", r.Status()) })
}

func (r *running) awaitNodes(names ...string) {
	r.t.Helper()
	r.await(fmt.Sprint("the nodes ", names), func(s *model.Snapshot) bool {
		return slices.EqualFunc(s.Nodes, names, func(n model.Node, name string) bool { return n.Name == name && n.IPv4.IsValid() })
	})
}

func awaitIndex(t *testing.T) {
	t.Helper()
	shards := clients(t, server.Config).Metadata.Resource(nodeshard.Resource)
	eventually(t, "the index", func() bool {
		_, err := shards.Get(t.Context(), nodeshard.IndexName, metav1.GetOptions{})
		return err == nil
	}, func() string { return "" })
}

// TestNodeShards follows one agent through the first start, an outage and the return of the controller.
func TestNodeShards(t *testing.T) {
	installed(t)
	apply(t, nodeObject("n1", "10.0.0.1")+nodeObject("n2", "10.0.0.2")+readerRBAC)
	r := start(t, server.Config)
	r.awaitSource(kube.NodesFromWatch, "no NodeShard index")
	r.awaitNodes("n1", "n2")
	// Each change must give exactly one snapshot. A switch, or a node that disappears for a moment, would add more.
	snapshots := r.published()
	changed := func(names ...string) {
		t.Helper()
		r.awaitNodes(names...)
		if snapshots++; r.published() != snapshots {
			t.Fatalf("%d snapshots, want %d", r.published(), snapshots)
		}
	}

	stop := publishShards(t, 1)
	r.awaitSource(kube.NodesFromShards, "")
	apply(t, nodeObject("n3", "10.0.0.3"))
	changed("n1", "n2", "n3")

	oldRBAC := start(t, impersonated(server.Config, "reader"))
	oldRBAC.awaitSource(kube.NodesFromWatch, "ClusterRole does not allow")
	oldRBAC.awaitNodes("n1", "n2", "n3")

	if err := clients(t, server.Config).Metadata.Resource(nodeshard.Resource).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}); err != nil {
		t.Fatal(err)
	}
	awaitIndex(t)
	remove(t, "v1/nodes", "", "n2")
	changed("n1", "n3")

	stop() // the shards stay, as after a downgrade of the controller
	apply(t, nodeObject("n4", "10.0.0.4"))
	changed("n1", "n3", "n4")
	r.awaitSource(kube.NodesFromWatch, "has not renewed")
	restarted := start(t, server.Config)
	if s := restarted.await("the first snapshot", func(*model.Snapshot) bool { return true }); len(s.Nodes) != 3 || s.Revision != 1 {
		t.Errorf("an agent started from outdated shards: %+v", s)
	}

	publishShards(t, 1)
	r.awaitSource(kube.NodesFromShards, "")
	server.StopAPI()
	if err := server.StartAPI(); err != nil {
		t.Fatal(err)
	}
	remove(t, "v1/nodes", "", "n3")
	r.awaitNodes("n1", "n4")
	r.awaitSource(kube.NodesFromShards, "")
	if s := oldRBAC.await("n3 gone", func(s *model.Snapshot) bool { return len(s.Nodes) == 2 }); hasProblem(s, "nodeshards") {
		t.Errorf("the RBAC of an older release is reported as a problem: %v", s.Problems)
	}
}

// TestHeartbeats checks that status updates of other Nodes send nothing to an agent, even if its policies select nodes,
// and that those policies follow labels and addresses.
func TestHeartbeats(t *testing.T) {
	clean(t)
	podAt(t, "db", "n1", "10.244.0.1")
	patch(t, "v1/nodes", "n2", `{"status":{"addresses":[{"type":"InternalIP","address":"10.0.9.2"}]}}`, "status")
	apply(t, `
apiVersion: projectcalico.org/v3
kind: KubeControllersConfiguration
metadata: {name: default}
spec: {controllers: {node: {hostEndpoint: {autoCreate: Enabled}}}}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: racks}
spec: {selector: app == 'db', ingress: [{action: Allow, source: {selector: rack == 'r1'}}]}
`)
	publishShards(t, 60)
	awaitIndex(t)
	p := newProxy(t)
	e := enforce(t, p.cfg)
	members := func(want ...string) {
		t.Helper()
		e.see(fmt.Sprint("the members ", want), func() bool { return e.whole && slices.Equal(e.members(), want) })
	}
	members("10.0.0.1/32", "10.0.0.2/32", "10.0.9.2/32")
	if strings.Contains(e.logged(), "watching all Nodes") || e.Status().Nodes != kube.NodesFromShards {
		t.Fatal("the agent did not start from the shards")
	}

	const heartbeats = 200
	before := p.received.Load()
	for i := range heartbeats {
		at := time.Unix(int64(1700000000+i), 0).UTC().Format(time.RFC3339)
		patch(t, "v1/nodes", "n2", `{"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":"`+at+`"}]}}`, "status")
	}
	patch(t, "v1/nodes", "n2", `{"metadata":{"labels":{"rack":"r2"}}}`)
	members("10.0.0.1/32")
	// The label, bookmarks and the retries for ClusterNetworkPolicy remain. One heartbeat has more than 500 bytes.
	if got := p.received.Load() - before; got > heartbeats*100 {
		t.Errorf("the agent received %d bytes during %d heartbeats", got, heartbeats)
	}

	const staged = "stagedglobalnetworkpolicies.projectcalico.org"
	if _, open := e.watching(staged); open {
		t.Error("a resource without objects is watched")
	}
	for range 2 {
		apply(t, "apiVersion: projectcalico.org/v3\nkind: StagedGlobalNetworkPolicy\nmetadata: {name: trial}\nspec: {selector: app == 'db', ingress: [{action: Deny}]}")
		e.see("the staged policy", func() bool { return e.whole && e.applies(model.PolicyStagedGlobal, "", "trial") == 1 })
		remove(t, "stagedglobalnetworkpolicies", "", "trial")
		e.see("the end of its watch", func() bool {
			_, open := e.watching(staged)
			return !open && e.applies(model.PolicyStagedGlobal, "", "trial") == 0
		})
	}
}
