package sandbox

import "testing"

// SkipPart reports that a test continues without one of its checks. The check appears as a skipped subtest, which
// fails a run in the virtual machine.
func SkipPart(t *testing.T, part, reason string) {
	t.Helper()
	t.Run(part, func(t *testing.T) { t.Skip(reason) })
}

// SkipFeature is SkipPart for the checks that need a feature that this kernel lacks.
func SkipFeature(t *testing.T, feature string) {
	t.Helper()
	SkipPart(t, "with "+feature, "this kernel has no "+feature+"; run make test-vm")
}
