package enforce

import (
	"testing"
	"testing/synctest"
)

// A grant can end while no agent runs. The pod's link must get its rp_filter back, although the new agent sees no change.
func TestGrantsSignalTheFirstSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		web, object := pod("web", "10.0.0.1")
		w.Restore(web)
		w.policies.SetPod(object)
		w.use()
		grants := w.SourceGrants()
		if _, known := grants.Granted(web.HostInterface); known || len(grants.Changed()) > 0 {
			t.Fatal("the grants are known before the datastore is read")
		}
		w.policies.SetPending(nil)
		w.sees("a signal", func() bool { return len(grants.Changed()) > 0 })
		if granted, known := grants.Granted(web.HostInterface); granted || !known {
			t.Errorf("granted=%t, known=%t", granted, known)
		}
	})
}
