package admission_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	restore := func() error {
		_, err := c.adminBlocks.Update(ctx, saved, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	c.until(t, "causeway-ipamblocks-restore", restore)
	refused(t, restore(), "omit IPAMBlocks from a restore")
}
