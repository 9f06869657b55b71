package podserver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/nodeshards"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

const (
	// renewInterval is how often a replica rewrites its entry. The other replicas remove an entry that has not changed
	// for expireAfter by their own clocks.
	renewInterval, expireAfter = time.Minute, 3 * time.Minute
	// writeInterval is the shortest time between two writes. Every agent receives each write.
	writeInterval = 2 * time.Second
	// withdrawTimeout limits the removal of the entry at a shutdown.
	withdrawTimeout = 2 * time.Second
)

// shardCache is an informer of the NodeShards.
type shardCache struct {
	cache.SharedIndexInformer
	clients *kubeapi.Clients
}

func newShardCache(clients *kubeapi.Clients, log *slog.Logger) shardCache {
	return shardCache{controller.NewQuietInformer(log, &unstructured.Unstructured{}, nil, kubeapi.Typed(clients.Dynamic.Resource(nodeshard.Resource), nil)), clients}
}

// get returns a cached object. It has no content if it is malformed, and also no resourceVersion if it is missing.
func (c shardCache) get(name string) (o nodeshard.Object) {
	cached := controller.Cached[unstructured.Unstructured](c, name)
	if cached == nil {
		return o
	}
	if data, err := cached.MarshalJSON(); err != nil || json.Unmarshal(data, &o) != nil {
		o = nodeshard.Object{ResourceVersion: cached.GetResourceVersion()}
	}
	return o
}

// nodes returns the size of the cluster, if the leader has published it.
func (c shardCache) nodes() (int, bool) {
	if index := c.get(nodeshard.IndexName).Index; index != nil {
		return index.Nodes, true
	}
	return 0, false
}

// registration keeps this replica's entry in the NodeShard nodeshard.ReplicasName.
type registration struct {
	shards shardCache
	key    []byte

	published      bool // the cache has the entry
	tried, renewed time.Time
	err            error                // of the last write
	unchangedSince map[string]time.Time // of the other entries, by key and renewal time
}

func (r *registration) isOwn(e nodeshard.Replica) bool { return bytes.Equal(e.Key, r.key) }

// update publishes address, or removes the entry if address is empty.
func (r *registration) update(ctx context.Context, address string) error {
	now, o := time.Now(), r.shards.get(nodeshard.ReplicasName)
	var want []nodeshard.Replica
	since := map[string]time.Time{}
	for _, e := range o.Replicas {
		id := string(e.Key) + e.RenewTime.String()
		if since[id] = r.unchangedSince[id]; since[id].IsZero() || r.err != nil { // in an outage no replica can renew
			since[id] = now
		}
		if !r.isOwn(e) && e.Address != address && now.Sub(since[id]) < expireAfter {
			want = append(want, e)
		}
	}
	r.unchangedSince = since
	r.published = slices.ContainsFunc(o.Replicas, func(e nodeshard.Replica) bool { return r.isOwn(e) && e.Address == address })
	if address != "" {
		want = append(want, nodeshard.Replica{Address: address, Key: r.key, RenewTime: metav1.NewTime(now)})
	}
	if len(want) == len(o.Replicas) && (address == "" || r.published && now.Sub(r.renewed) < renewInterval) {
		return nil
	}
	if now.Sub(r.tried) < writeInterval {
		return r.err
	}
	switch r.tried, r.err = now, r.write(ctx, o.ResourceVersion, want); {
	case r.err == nil:
		r.renewed = now
	case apierrors.IsConflict(r.err) || apierrors.IsAlreadyExists(r.err): // another replica wrote first
		r.err = nil
	case apierrors.IsInvalid(r.err):
		r.err = fmt.Errorf("%w; apply the CustomResourceDefinitions of this release", r.err)
	}
	return r.err
}

// withdraw removes the entry, also if ctx is cancelled. It reads the object again, because the cache may have stopped.
func (r *registration) withdraw(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	for !r.tried.IsZero() {
		var list struct{ Items []nodeshard.Object }
		data, err := r.shards.clients.V3.Get().AbsPath(nodeshard.Path).Param("fieldSelector", "metadata.name="+nodeshard.ReplicasName).DoRaw(ctx)
		if err == nil {
			err = json.Unmarshal(data, &list)
		}
		if err != nil || len(list.Items) == 0 {
			return err
		}
		if err := r.write(ctx, list.Items[0].ResourceVersion, slices.DeleteFunc(list.Items[0].Replicas, r.isOwn)); !apierrors.IsConflict(err) {
			return err
		}
	}
	return nil
}

func (r *registration) write(ctx context.Context, version string, replicas []nodeshard.Replica) error {
	_, _, err := nodeshards.Write(ctx, r.shards.clients, nodeshard.Object{Name: nodeshard.ReplicasName, ResourceVersion: version, Replicas: replicas})
	return err
}
