package admission_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// TestRestoredBlock checks that a saved IPAMBlock cannot replace a newer one (I1).
func TestRestoredBlock(t *testing.T) {
	c := setUp(t)
	ctx := t.Context()
	saved := c.put(ctx, t, block(t, "10.77.0.0/28", own, nil))
	live := saved.DeepCopy()
	live.Spec = block(t, "10.77.0.0/28", own, map[int]string{1: other}).Spec
	live.Spec.SequenceNumber++
	live, err := c.adminBlocks.Update(ctx, live, metav1.UpdateOptions{})
	must(t, err)

	saved.ResourceVersion = live.ResourceVersion
	restore := func(manager string) error {
		_, err := c.adminBlocks.Update(ctx, saved, metav1.UpdateOptions{FieldManager: manager, DryRun: []string{metav1.DryRunAll}})
		return err
	}
	c.until(t, "causeway-ipamblocks-restore", func() error { return restore("") })
	refused(t, restore("kubectl"), "omit IPAMBlocks from a restore")
	must(t, restore(takeover.CopyManager))
}
