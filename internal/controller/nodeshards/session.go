package nodeshards

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

const (
	// debounce is the time for which changes are collected before a write.
	debounce = 100 * time.Millisecond
	// bandwidth limits the bytes per second that all agents together receive from the shards. After a large write the
	// next one waits, for half the renewal interval at most.
	bandwidth = 20e6
	// silentAfter is how long after its timeout a watch that has not ended counts as broken.
	silentAfter = 10 * time.Second
	// pageSize is the number of Nodes in one response of a list.
	pageSize = 500
)

// session is one list of the Nodes, and the watches that continue it.
//
// It does not use the shared Node informer. An informer hides a failing or silent watch, and a renewal must prove that
// the shards are current. Each watch here has the renewal interval as its timeout, and the index is renewed only after
// the API server has ended a watch at that timeout.
type session struct {
	*publisher
	store     *store
	nodes     *nodeshard.Set   // nil until the Nodes are listed
	version   string           // the resourceVersion up to which nodes is complete
	index     nodeshard.Index  // as last written
	due       <-chan time.Time // fires when pending changes may be written; nil if there are none
	notBefore time.Time        // of the next write for a change
	renewed   bool
}

// run returns at the first error.
func (s *session) run(ctx context.Context) (err error) {
	if s.store, s.index, err = loadStore(ctx, s.clients); err != nil {
		return err
	}
	if err := s.list(ctx); err != nil {
		return fmt.Errorf("list Nodes: %w", err)
	}
	if err := s.publish(ctx); err != nil {
		return err
	}
	s.log.Info("publishing the NodeShards", "nodes", s.index.Nodes, "shards", s.index.Shards)
	for {
		if err := s.watch(ctx); err != nil {
			return err
		}
		if !s.store.matches(controller.Objects[*metav1.PartialObjectMetadata](s.written)) {
			if err := s.store.refresh(ctx); err != nil {
				return err
			}
		}
		if err := s.publish(ctx); err != nil {
			return err
		}
		s.renewed = true
	}
}

// list reads all Nodes. The list is consistent, so it is never older than the shards of an earlier leader.
func (s *session) list(ctx context.Context) error {
	nodes := nodeshard.NewSet(s.index.Shards)
	for o := (metav1.ListOptions{Limit: pageSize}); ; {
		request, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
		page, err := s.clients.Core.CoreV1().Nodes().List(request, o)
		cancel()
		if err != nil {
			return err
		}
		for i := range page.Items {
			nodes.Put(nodeshard.NodeOf(&page.Items[i]))
		}
		if o.Continue = page.Continue; o.Continue == "" {
			s.nodes, s.version = nodes, page.ResourceVersion
			return nil
		}
	}
}

// watch publishes the changes of Nodes for one renewal interval.
func (s *session) watch(ctx context.Context) error {
	start, seconds := time.Now(), int64(s.interval.Seconds())
	stream, cancel := context.WithTimeout(ctx, s.interval+silentAfter)
	defer cancel()
	w, err := s.clients.Core.CoreV1().Nodes().Watch(stream, metav1.ListOptions{ResourceVersion: s.version, TimeoutSeconds: &seconds, AllowWatchBookmarks: true})
	if err != nil {
		return fmt.Errorf("watch Nodes: %w", err)
	}
	defer w.Stop()
	for {
		select {
		case e, open := <-w.ResultChan():
			switch {
			case open && e.Type == watch.Error:
				return fmt.Errorf("watch Nodes: %w", apierrors.FromObject(e.Object))
			case open:
				s.handle(e)
			case stream.Err() != nil:
				return fmt.Errorf("watch Nodes: %w", stream.Err())
			case time.Since(start) < s.interval/2:
				return errors.New("watch Nodes: the connection was closed")
			default:
				return nil
			}
		case <-s.poke:
			if !slices.Equal(s.empty(), s.index.Empty) {
				s.schedule()
			}
		case <-s.due:
			if err := s.publish(ctx); err != nil {
				return err
			}
		}
	}
}

func (s *session) handle(e watch.Event) {
	n, ok := e.Object.(*corev1.Node)
	if !ok {
		return
	}
	s.version = n.ResourceVersion
	if e.Type == watch.Deleted && s.nodes.Delete(n.Name) || (e.Type == watch.Added || e.Type == watch.Modified) && s.nodes.Put(nodeshard.NodeOf(n)) {
		s.schedule()
	}
}

func (s *session) schedule() {
	if s.due == nil {
		s.due = time.After(max(debounce, time.Until(s.notBefore)))
	}
}

// publish writes the changed shards and the index.
func (s *session) publish(ctx context.Context) error {
	shards, err := s.nodes.Shards()
	if err != nil {
		return err
	}
	index := nodeshard.Index{
		Format: nodeshard.Format, Shards: len(shards), Nodes: s.nodes.Len(), Digest: nodeshard.Digest(shards), NodesVersion: s.version,
		RenewTime: metav1.NewMicroTime(s.now()), RenewSeconds: int(s.interval.Seconds()), Empty: s.empty(),
	}
	written, err := s.store.commit(ctx, shards, &index)
	if err != nil {
		return err
	}
	pause := time.Duration(float64(written) * float64(index.Nodes) / bandwidth * float64(time.Second))
	s.index, s.due, s.notBefore = index, nil, time.Now().Add(min(pause, s.interval/2))
	return nil
}
