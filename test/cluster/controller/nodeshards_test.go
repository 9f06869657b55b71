package controller_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

// published waits until an index that was renewed after the call commits that many nodes and shards, and no other
// object exists. It returns the resourceVersions of the shards.
func (c *cluster) published(nodes, shards int) (versions map[string]string) {
	c.Helper()
	after := metav1.NowMicro()
	c.until(func() error {
		data, err := c.V3.Get().AbsPath(nodeshard.Path).Do(c.ctx).Raw()
		c.must(err)
		var list struct{ Items []nodeshard.Object }
		c.must(json.Unmarshal(data, &list))
		objects := map[string]nodeshard.Object{}
		for _, o := range list.Items {
			objects[o.Name] = o
			if o.Labels["velero.io/exclude-from-backup"] != "true" {
				return fmt.Errorf("Velero would restore %s, which the admission policy refuses", o.Name)
			}
			if o.Name == nodeshard.IndexName && len(o.ManagedFields) > 0 {
				return fmt.Errorf("%s has managed fields", o.Name)
			}
		}
		index := objects[nodeshard.IndexName].Index
		if index == nil || index.RenewTime.Before(&after) || index.Nodes != nodes || index.Shards != shards || len(objects) != shards+1 || len(index.Empty) != len(nodeshard.OnDemand) {
			return fmt.Errorf("%d objects, index %+v", len(objects), index)
		}
		var all []nodeshard.Shard
		versions = map[string]string{}
		for i := range shards {
			o := objects[nodeshard.ShardName(i)]
			all, versions[o.Name] = append(all, nodeshard.NewShard(o.Nodes)), o.ResourceVersion
		}
		if nodeshard.Digest(all) != index.Digest {
			return fmt.Errorf("the shards do not match the index %+v", index)
		}
		return nil
	})
	return versions
}

func TestNodeShards(t *testing.T) {
	c := newCluster(t)
	nodes, shards := c.Core.CoreV1().Nodes(), c.Metadata.Resource(nodeshard.Resource)
	for i := range 33 {
		c.node(fmt.Sprint("n", i), fmt.Sprint("192.0.2.", i+1))
	}
	r := c.replica()
	before := c.published(33, 2)

	r.stop()
	r = c.replica()
	_, err := nodes.Patch(c.ctx, "n1", types.MergePatchType, []byte(`{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`), metav1.PatchOptions{}, "status")
	c.must(err)
	if after := c.published(33, 2); !maps.Equal(before, after) {
		t.Errorf("a new leader or a heartbeat rewrote shards: %v, then %v", before, after)
	}

	_, err = shards.Patch(c.ctx, "shard-0", types.MergePatchType, []byte(`{"nodes":"not base64"}`), metav1.PatchOptions{})
	c.must(err)
	r.stop()
	c.must(nodes.Delete(c.ctx, "n0", metav1.DeleteOptions{}))
	c.replica()
	c.until(func() error { // the malformed shard would fail published
		data, err := c.V3.Get().AbsPath(nodeshard.Path, "shard-0").Do(c.ctx).Raw()
		c.must(err)
		return json.Unmarshal(data, &nodeshard.Object{})
	})
	c.published(32, 2)

	c.must(shards.Delete(c.ctx, "shard-1", metav1.DeleteOptions{}))
	c.published(32, 2)
	c.must(nodes.DeleteCollection(c.ctx, metav1.DeleteOptions{}, metav1.ListOptions{FieldSelector: "metadata.name!=n1"}))
	c.published(1, 1)
}
