package controller_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// poolsAre returns a check of all pools. Each must have the finalizer. A placeholder counts as "placeholder of NAME".
func (c *cluster) poolsAre(want ...string) func() error {
	return func() error {
		list, err := c.pools.List(c.ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var have []string
		for _, p := range list.Items {
			name := p.Name
			if deleted := p.Annotations[model.AnnotationDeletedPool]; deleted != "" {
				name = "placeholder of " + deleted
			}
			if p.DeletionTimestamp != nil {
				name += " (terminating)"
			}
			if !slices.Contains(p.Finalizers, finalizer) {
				name += " (no finalizer)"
			}
			have = append(have, name)
		}
		if !slices.Equal(have, want) {
			return fmt.Errorf("the pools are %q, want %q", have, want)
		}
		return nil
	}
}

// TestRevertedPool deletes a pool of a Helm release that has a block, and creates it again.
func TestRevertedPool(t *testing.T) {
	c := newCluster(t)
	c.node("a")
	create := func() {
		p := &v3.IPPool{Spec: v3.IPPoolSpec{CIDR: "10.1.0.0/24", BlockSize: 29, NATOutgoing: true}}
		p.SetGroupVersionKind(v3.SchemeGroupVersion.WithKind(v3.KindIPPool))
		p.Name = "pods"
		p.Annotations = map[string]string{"meta.helm.sh/release-name": "net"}
		_, err := c.pools.Create(c.ctx, p, metav1.CreateOptions{})
		c.must(err)
	}
	create()
	c.block("10.1.0.0/29", "a", slot{node: "a", pod: "web"})
	first := c.replica()
	c.until(c.poolsAre("pods"))

	c.must(c.pools.Delete(c.ctx, "pods", metav1.DeleteOptions{}))
	c.until(c.poolsAre("placeholder of pods"))
	list, err := c.pools.List(c.ctx, metav1.ListOptions{})
	c.must(err)
	if p := list.Items[0]; !p.Spec.Disabled || !p.Spec.NATOutgoing || len(p.Annotations) != 1 {
		t.Errorf("the placeholder is %+v", p)
	}
	create()
	c.until(c.poolsAre("pods"))
	c.condition("pods", "Allocatable", "True OK")

	t.Log("A new leader finds a deleted pool. Its placeholder ends with the last block.")
	first.stop()
	c.must(c.pools.Delete(c.ctx, "pods", metav1.DeleteOptions{}))
	c.replica()
	c.until(c.poolsAre("placeholder of pods"))
	c.stays(300*time.Millisecond, c.poolsAre("placeholder of pods"))
	c.must(c.blocks.Delete(c.ctx, name("10.1.0.0/29"), metav1.DeleteOptions{}))
	c.until(c.poolsAre())
}

// TestInterruptedPoolDeletion starts a controller after another one has created the placeholder, but has written nothing else.
func TestInterruptedPoolDeletion(t *testing.T) {
	c := newCluster(t)
	c.node("a")
	create := func(meta metav1.ObjectMeta, disabled bool) *v3.IPPool {
		p := &v3.IPPool{ObjectMeta: meta, Spec: v3.IPPoolSpec{CIDR: "10.1.0.0/24", BlockSize: 29, Disabled: disabled}}
		p.SetGroupVersionKind(v3.SchemeGroupVersion.WithKind(v3.KindIPPool))
		p.Finalizers = []string{finalizer}
		p, err := c.pools.Create(c.ctx, p, metav1.CreateOptions{})
		c.must(err)
		return p
	}
	pool := create(metav1.ObjectMeta{Name: "pods", Annotations: map[string]string{"meta.helm.sh/release-name": "net"}}, false)
	c.block("10.1.0.0/29", "a", slot{node: "a", pod: "web"})
	c.must(c.pools.Delete(c.ctx, "pods", metav1.DeleteOptions{}))
	placeholder := fmt.Sprintf("pods-deleted-%.5s", pool.UID)
	create(metav1.ObjectMeta{Name: placeholder, Annotations: map[string]string{model.AnnotationDeletedPool: "pods"}}, true)

	c.replica()
	c.until(c.poolsAre("placeholder of pods"))
	c.remain(300*time.Millisecond, map[string]string{"10.1.0.0/29": "a: 0=web"})
}

// TestTerminatingPoolRemedy follows the remedy for a pool in use that kubectl has deleted.
func TestTerminatingPoolRemedy(t *testing.T) {
	c := newCluster(t)
	c.node("a")
	c.pool("pods", "10.1.0.0/24", size(29))
	c.block("10.1.0.0/29", "a", slot{node: "a", pod: "web"})
	c.replica()
	c.until(c.poolsAre("pods"))
	c.must(c.pools.Delete(c.ctx, "pods", metav1.DeleteOptions{}))
	c.condition("pods", "Allocatable", "False Terminating")
	c.stays(300*time.Millisecond, c.poolsAre("pods (terminating)"))
	c.pool("pods-2", "10.1.0.0/24", size(29))
	c.until(c.poolsAre("pods-2"))
	c.condition("pods-2", "Allocatable", "True OK")
}
