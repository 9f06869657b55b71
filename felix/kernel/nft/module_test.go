package nft

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestFeatures checks that the kernel accepts each probe, and that none stays in it. felix.TestMissingModules covers
// kernels that refuse them.
func TestFeatures(t *testing.T) {
	sandbox.Unshare(t)
	err := With(func(c *Conn) error {
		for _, f := range features {
			for _, family := range []Family{IP, IP6, INet} {
				_, err := f.try(c, family)
				if f == Queue && errors.Is(err, unix.ENOENT) {
					sandbox.SkipFeature(t, "nft_queue")
				} else if err != nil && (f != Dup || family != INet) {
					t.Errorf("%s in %s: %v", f.module, family, err)
				}
			}
		}
		return nil
	})
	if tables, listErr := Tables(); err != nil || listErr != nil || len(tables) > 0 {
		t.Errorf("tables %v, errors %v and %v", tables, err, listErr)
	}
	if err := Dup.Check(INet); !IsModuleError(err) { // no kernel has it
		t.Errorf("dup in the family inet: %v", err)
	}
	const chain = "add table inet t\nadd chain inet t c\nadd rule inet t c "
	if err := Run(t.Context(), chain+"ct state new dup to 127.0.0.1"); !errors.Is(err, unix.ENOENT) || err.Error() != "the kernel lacks nft_dup_inet: add rule inet t c ct state new dup to 127.0.0.1" {
		t.Errorf("a missing expression: %v", err)
	}
	if err := Run(t.Context(), chain+"ct state new goto missing"); err == nil || IsModuleError(err) {
		t.Errorf("a missing chain: %v", err)
	}
}
