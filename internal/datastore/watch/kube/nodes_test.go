package kube

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/test/sandbox"
)

// nodeRig plays the API server and the controller for one agent, in the fake time of synctest.
type nodeRig struct {
	*testing.T
	s *Source
	n *otherNodes
	// history has the Nodes at each resourceVersion. A node's value is the version of its last change.
	history []map[string]int
}

func newNodeRig(t *testing.T, nodes int) *nodeRig {
	s := policySource(t)
	s.offset = 0.5
	r := &nodeRig{T: t, s: s, n: s.nodes, history: []map[string]int{{}}}
	for i := range nodes {
		r.history[0][fmt.Sprint("other", i)] = 0
	}
	r.must(s.feeds[0].Replace(nil, ""))
	r.step(0)
	return r
}

func (r *nodeRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *nodeRig) version() int { return len(r.history) - 1 }

func rigNode(name string, version int) *corev1.Node {
	v := strconv.Itoa(version)
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), ResourceVersion: v, Labels: map[string]string{"v": v}},
		Status:     corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}},
	}
}

// change updates or deletes a Node, and delivers the event if the Node watch is open.
func (r *nodeRig) change(name string, deleted bool) {
	now := maps.Clone(r.history[r.version()])
	r.history = append(r.history, now)
	if now[name] = r.version(); deleted {
		delete(now, name)
	}
	switch w := r.n.watch; {
	case w == nil || w.synced.IsZero():
	case deleted:
		r.must(w.Delete(rigNode(name, r.version())))
	default:
		r.must(w.Update(rigNode(name, r.version())))
	}
}

// objects returns the shards and then the index for a version of the Nodes.
func (r *nodeRig) objects(version int) (out []any) {
	set := nodeshard.NewSet(0)
	for name, v := range r.history[version] {
		set.Put(nodeshard.NodeOf(rigNode(name, v)))
	}
	shards, err := set.Shards()
	r.must(err)
	for i, shard := range shards {
		out = append(out, &item{Object: &nodeshard.Object{ObjectMeta: metav1.ObjectMeta{Name: nodeshard.ShardName(i)}, Nodes: shard.Data}})
	}
	return append(out, &item{Object: &nodeshard.Object{ObjectMeta: metav1.ObjectMeta{Name: nodeshard.IndexName}, Index: &nodeshard.Index{
		Format: nodeshard.Format, Shards: len(shards), Digest: nodeshard.Digest(shards), NodesVersion: strconv.Itoa(version),
		RenewTime: metav1.NowMicro(), RenewSeconds: 10, Empty: nodeshard.OnDemand,
	}}})
}

func indexOf(objects []any) *nodeshard.Index {
	return objects[len(objects)-1].(*item).Object.(*nodeshard.Object).Index
}

func (r *nodeRig) write(objects []any) {
	for _, o := range objects {
		r.must(r.n.shardFeed.Update(o))
	}
	r.step(0)
}

func (r *nodeRig) list(objects []any) {
	r.must(r.n.shardFeed.Replace(objects, ""))
	r.step(0)
}

// step lets time pass, and runs the agent at each timeout that it requests.
func (r *nodeRig) step(d time.Duration) {
	end := time.Now().Add(d)
	r.s.mu.Lock()
	next := r.n.step(time.Now())
	r.s.mu.Unlock()
	if !next.IsZero() && !next.After(end) {
		time.Sleep(time.Until(next))
		r.step(time.Until(end))
		return
	}
	time.Sleep(time.Until(end))
}

// listNodes completes the list of the Node watch, if the agent has started one.
func (r *nodeRig) listNodes() {
	if w := r.n.watch; w != nil && w.synced.IsZero() {
		var nodes []any
		for name, v := range r.history[r.version()] {
			nodes = append(nodes, rigNode(name, v))
		}
		r.must(w.Replace(nodes, ""))
		r.step(0)
	}
}

// seen returns the first version, at or after from, that has exactly the agent's nodes; -1 if there is none.
func (r *nodeRig) seen(from int) int {
	for v := from; v <= r.version(); v++ {
		if maps.EqualFunc(r.history[v], r.n.table.rows, func(version int, e entry) bool {
			meta := rigNode(e.key.Name, version).ObjectMeta
			return e.inForce.Equal(watch.Check(&corev1.Node{ObjectMeta: meta}, r.s.opt))
		}) {
			return v
		}
	}
	return -1
}

func (r *nodeRig) want(source, fault string, watching bool) {
	r.Helper()
	st := r.s.Status()
	if st.Nodes != source || !strings.Contains(st.NodesFault, fault) || fault == "" && st.NodesFault != "" || (r.n.watch != nil) != watching {
		r.Fatalf("source %q (%s), Node watch %t; want %q (%s), %t", st.Nodes, st.NodesFault, r.n.watch != nil, source, fault, watching)
	}
}

func TestNodeSourceAtStart(t *testing.T) {
	resource := nodeshard.Resource.GroupResource()
	edit := func(change func(*nodeshard.Index)) func(*nodeRig) {
		return func(r *nodeRig) {
			objects := r.objects(0)
			change(indexOf(objects))
			r.list(objects)
		}
	}
	for name, tc := range map[string]struct {
		start func(*nodeRig)
		wait  time.Duration
		fault string
	}{
		"no controller": {func(r *nodeRig) { r.list(nil) }, 0, "no NodeShard index"},
		"old CRDs":      {func(r *nodeRig) { r.n.shardFeed.failed(apierrors.NewNotFound(resource, "")) }, 0, "is not installed"},
		"old RBAC":      {func(r *nodeRig) { r.n.shardFeed.failed(apierrors.NewForbidden(resource, "", errors.New("no"))) }, 0, "ClusterRole"},
		"no response":   {func(*nodeRig) {}, shardsTimeout, "cannot be read"},
		"half written":  {func(r *nodeRig) { r.list(r.objects(0)[1:]) }, commitTimeout, "shard-0 is missing"},
		"newer format":  {edit(func(i *nodeshard.Index) { i.Format++ }), commitTimeout, "format 2"},
		"other digest":  {edit(func(i *nodeshard.Index) { i.Digest = "0" }), commitTimeout, "do not match"},
		"old index":     {edit(func(i *nodeshard.Index) { i.RenewTime.Time = time.Now().Add(-time.Minute) }), 0, "not renewed"},
		"future index":  {edit(func(i *nodeshard.Index) { i.RenewTime.Time = time.Now().Add(time.Minute) }), 0, "not renewed"},
		"not gzip": {func(r *nodeRig) {
			objects := r.objects(0)
			objects[0].(*item).Object.(*nodeshard.Object).Nodes = []byte("x")
			indexOf(objects).Shards, indexOf(objects).Digest = 1, nodeshard.Digest([]nodeshard.Shard{nodeshard.NewShard([]byte("x"))})
			r.list(objects)
		}, 0, "cannot be decoded"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newNodeRig(t, 40)
				tc.start(r)
				r.step(tc.wait)
				r.want("", "", true)
				if !slices.Contains(r.n.pending(), otherNodesName) || r.n.addTo(&watch.Input{}) {
					t.Error("the nodes count as read")
				}
				r.listNodes()
				r.want(NodesFromWatch, tc.fault, true)
			})
		})
	}
}

func TestNodeSourceTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newNodeRig(t, 1000) // this agent is 5 s into the spread of 10 s
		r.list(r.objects(0))
		r.want(NodesFromShards, "", false)

		r.step(49 * time.Second)
		r.want(NodesFromShards, "not renewed", false)
		r.step(time.Second)
		r.want(NodesFromShards, "not renewed", true)
		if len(r.n.pending()) > 0 || r.s.behind(time.Now()) {
			t.Error("a stale controller delays pods although no policy selects nodes")
		}
		r.write(r.objects(0)) // before the list of Nodes is complete
		r.want(NodesFromShards, "", false)

		own := r.s.feeds[0]
		own.failed(errors.New("connection refused"))
		r.step(time.Hour)
		own.stands()
		r.must(own.Replace(nil, ""))
		r.step(249 * time.Second) // 200 s are for the recovery of 1,000 nodes
		r.want(NodesFromShards, "not renewed", false)
		r.step(time.Second)
		r.want(NodesFromShards, "not renewed", true)

		r.write(r.objects(0))
		r.n.setWantIPs(true)
		r.step(14 * time.Second)
		if r.n.ips.len() != 1000 || len(r.n.pending()) > 0 || r.s.behind(time.Now()) {
			t.Errorf("%d nodes have addresses; pending %v", r.n.ips.len(), r.n.pending())
		}
		r.step(time.Second)
		if !r.s.behind(time.Now()) {
			t.Error("new pods get policies with outdated nodes")
		}
		r.step(10 * time.Second)
		r.listNodes()
		r.want(NodesFromWatch, "not renewed", true)
		if !r.n.watch.withStatus || r.n.ips.len() != 1000 || r.s.behind(time.Now()) {
			t.Error("the Node watch does not serve policy")
		}

		for _, source := range []string{NodesFromWatch, NodesFromShards} {
			r.step(10 * time.Second)
			r.write(r.objects(0))
			if got := r.s.Status().Nodes; got != source {
				t.Errorf("source %s, want %s", got, source)
			}
		}
	})
}

// TestNodeSourceRandomWalk lets the controller lag, crash in a write and stop, and lets others delete shards and restore old
// ones. The agent's nodes must always be a state that the Nodes had, and never an earlier one than before.
func TestNodeSourceRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := newNodeRig(t, 30)
		r.list(r.objects(0))
		seen, published, switches := 0, 0, 0
		for i := range 1000 {
			source := r.n.source
			switch x := random.IntN(100); {
			case x < 25:
				r.change(fmt.Sprint("other", random.IntN(45)), x < 7)
			case x < 60:
				published += random.IntN(r.version() - published + 1)
				if x < 45 {
					published = r.version()
				}
				r.step(4 * time.Second)
				r.write(r.objects(published))
			case x < 66:
				objects := r.objects(published)
				r.write(objects[:random.IntN(len(objects))])
			case x < 72:
				objects := r.objects(published)
				r.must(r.n.shardFeed.Delete(objects[random.IntN(len(objects))]))
			case x < 76:
				r.step(time.Second)
				r.list(r.objects(random.IntN(published + 1)))
			case x < 80:
				r.step(time.Minute)
			case x < 83:
				r.n.setWantIPs(!r.n.wantIPs)
			default:
				r.listNodes()
			}
			r.step(0)
			if seen = r.seen(seen); seen < 0 {
				t.Fatalf("step %d: the agent's nodes are not a current or later state of the Nodes", i)
			}
			if r.n.haveIPs && r.n.ips.len() != r.n.table.len() {
				t.Fatalf("step %d: %d of %d nodes have addresses", i, r.n.ips.len(), r.n.table.len())
			}
			if source != r.n.source {
				switches++
			}
		}
		r.step(time.Minute)
		r.listNodes()
		t.Logf("%d switches", switches)
		if r.seen(r.version()) < 0 || switches < 2 {
			t.Errorf("without a controller the agent does not converge, or it switched only %d times", switches)
		}
	})
}

func TestRelistSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newNodeRig(t, 1000)
		r.list(r.objects(0))
		f := r.s.podFeed
		want := func(what string, want time.Duration) {
			t.Helper()
			start := time.Now()
			if f.delayReconnect(t.Context()); time.Since(start) != want {
				t.Errorf("%s is delayed by %v, want %v", what, time.Since(start), want)
			}
		}
		want("the first list", 0)
		r.must(f.Replace(nil, ""))
		if f.interrupted(); !r.s.behind(time.Now()) {
			t.Error("new pods do not wait for the delayed list")
		}
		want("a later list", time.Second)

		away := errors.New("connection refused")
		f.failed(away)
		start := time.Now()
		f.source = kubeapi.NewListWatch(nil, func(context.Context, metav1.ListOptions) (apiwatch.Interface, error) { return nil, away })
		if _, err := f.WatchWithContext(t.Context(), metav1.ListOptions{}); !errors.Is(err, away) || time.Since(start) != time.Second {
			t.Errorf("a watch resumes after %v: %v", time.Since(start), err)
		}

		time.AfterFunc(time.Second/2, r.s.urge)
		want("a list during an ADD", time.Second/2)
		want("a list after an ADD", 0)
	})
}

// TestRetryAfterOutage checks that the watch of the shards is retried before they count as stale.
func TestRetryAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newNodeRig(t, 0).n.shardFeed
		f.failed(apierrors.NewTooManyRequests("storage is (re)initializing", 1))
		ctx, cancel := context.WithTimeout(t.Context(), 2*lastWait)
		defer cancel()
		if f.wait(ctx, 2*f.lastWait); ctx.Err() != nil {
			t.Error("the retry waits as long as after a refusal")
		}
	})
}

func TestFirstSnapshotAwaitsOnDemand(t *testing.T) {
	for _, empty := range []bool{true, false} {
		r := newNodeRig(t, 1)
		objects := r.objects(0)
		if !empty {
			indexOf(objects).Empty = nil
		}
		r.list(objects)
		bfd := r.s.feed("bfdconfigurations.projectcalico.org")
		for _, f := range r.s.feeds {
			if f != bfd {
				r.must(f.Replace(nil, ""))
			}
		}
		if _, synced := r.s.input(); synced != empty || bfd.demand.wanted == empty {
			t.Errorf("no BFDConfigurations %t: synced %t, watched %t", empty, synced, bfd.demand.wanted)
		}
		bfd.failed(apierrors.NewNotFound(nodeshard.Resource.GroupResource(), ""))
		if _, synced := r.s.input(); !synced {
			t.Error("a missing CRD delays the first snapshot")
		}
	}
}
