package nodeshards

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

// store writes the NodeShard objects. Every update carries a resourceVersion, so a former leader cannot overwrite the
// index of its successor.
type store struct {
	clients *kubeapi.Clients
	objects map[string]stored // by name
}

type stored struct {
	version string
	sum     [sha256.Size]byte // of a shard's data; zero if that is unknown
}

// loadStore reads all objects. The returned index is the zero value if there is none.
func loadStore(ctx context.Context, clients *kubeapi.Clients) (s *store, index nodeshard.Index, err error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	result := clients.V3.Get().AbsPath(nodeshard.Path).Do(ctx)
	if err := result.Error(); apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil, index, fmt.Errorf("list NodeShards: %w; apply the CustomResourceDefinitions and the RBAC of this release", err)
	}
	var list struct{ Items []json.RawMessage }
	data, err := result.Raw()
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	if err != nil {
		return nil, index, fmt.Errorf("list NodeShards: %w", err)
	}
	s = &store{clients: clients, objects: map[string]stored{}}
	for _, item := range list.Items {
		var o nodeshard.Object
		if json.Unmarshal(item, &o) != nil { // a malformed object is overwritten
			var meta metav1.PartialObjectMetadata
			if err := json.Unmarshal(item, &meta); err != nil {
				return nil, index, fmt.Errorf("list NodeShards: %w", err)
			}
			o = nodeshard.Object{ObjectMeta: meta.ObjectMeta}
		}
		s.objects[o.Name] = stored{o.ResourceVersion, nodeshard.NewShard(o.Nodes).Sum}
		if o.Name == nodeshard.IndexName && o.Index != nil {
			index = *o.Index
		}
	}
	return s, index, nil
}

// matches reports whether the watched objects are exactly those that the store has written, so that refresh would find
// nothing. A broken watch misses the next write of the index, and then does not match.
func (s *store) matches(watched []*metav1.PartialObjectMetadata) bool {
	return len(watched) == len(s.objects) && !slices.ContainsFunc(watched, func(o *metav1.PartialObjectMetadata) bool {
		return o.Name != nodeshard.ReplicasName && s.objects[o.Name].version != o.ResourceVersion
	})
}

// refresh finds the objects that another client changed, created or deleted. The next commit repairs them.
func (s *store) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	list, err := s.clients.Metadata.Resource(nodeshard.Resource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list NodeShards: %w", err)
	}
	objects := make(map[string]stored, len(list.Items))
	for i := range list.Items {
		name, version := list.Items[i].Name, list.Items[i].ResourceVersion
		switch {
		case s.objects[name].version == version:
			objects[name] = s.objects[name]
		case name == nodeshard.IndexName: // the cached Nodes may be wrong, too
			return errors.New("another client wrote the NodeShard index, or etcd was restored from a backup")
		default:
			objects[name] = stored{version: version}
		}
	}
	s.objects = objects
	return nil
}

// commit writes the shards that differ and then the index, and deletes all other objects. It returns the bytes written.
func (s *store) commit(ctx context.Context, shards []nodeshard.Shard, index *nodeshard.Index) (written int, err error) {
	used := map[string]bool{nodeshard.IndexName: true, nodeshard.ReplicasName: true}
	for i, shard := range shards {
		name := nodeshard.ShardName(i)
		used[name] = true
		if s.objects[name].sum == shard.Sum {
			continue
		}
		n, err := s.write(ctx, name, nodeshard.Object{Nodes: shard.Data})
		if err != nil {
			return 0, err
		}
		written += n
	}
	n, err := s.write(ctx, nodeshard.IndexName, nodeshard.Object{Index: index})
	if err != nil {
		return 0, err
	}
	for name := range s.objects {
		if !used[name] {
			if err := s.remove(ctx, name); err != nil {
				return 0, err
			}
		}
	}
	return written + n, nil
}

// write creates or updates one object, and returns its size.
func (s *store) write(ctx context.Context, name string, o nodeshard.Object) (int, error) {
	o.Name, o.ResourceVersion = name, s.objects[name].version
	version, size, err := Write(ctx, s.clients, o)
	if err == nil {
		s.objects[name] = stored{version, nodeshard.NewShard(o.Nodes).Sum}
	}
	return size, err
}

// Write updates a NodeShard, or creates it if it has no resourceVersion. It returns the new resourceVersion and the size.
func Write(ctx context.Context, clients *kubeapi.Clients, o nodeshard.Object) (version string, size int, err error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	o.TypeMeta = metav1.TypeMeta{APIVersion: nodeshard.Resource.GroupVersion().String(), Kind: nodeshard.Kind}
	o.ObjectMeta = metav1.ObjectMeta{
		Name: o.Name, ResourceVersion: o.ResourceVersion,
		Labels: map[string]string{
			"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "controller",
			"velero.io/exclude-from-backup": "true", // the admission policy refuses a restore
		},
		// In an update, one empty entry removes the managed fields, which every agent would receive.
		ManagedFields: []metav1.ManagedFieldsEntry{{}},
	}
	body, err := json.Marshal(&o)
	if err != nil {
		return "", 0, err
	}
	request := clients.V3.Put().AbsPath(nodeshard.Path, o.Name)
	if o.ResourceVersion == "" {
		request = clients.V3.Post().AbsPath(nodeshard.Path)
	}
	result := request.SetHeader("Content-Type", runtime.ContentTypeJSON).Body(body).Do(ctx)
	var meta metav1.PartialObjectMetadata
	data, _ := result.Raw() // Error has the API server's message
	if err = result.Error(); err == nil {
		err = json.Unmarshal(data, &meta)
	}
	if err != nil {
		return "", 0, fmt.Errorf("write NodeShard %s: %w", o.Name, err)
	}
	return meta.ResourceVersion, len(data), nil
}

func (s *store) remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	version := s.objects[name].version
	err := s.clients.Metadata.Resource(nodeshard.Resource).Delete(ctx, name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &version}})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete NodeShard %s: %w", name, err)
	}
	delete(s.objects, name)
	return nil
}
