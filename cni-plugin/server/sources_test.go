package server

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/test/sandbox"
)

// fakeGrants has the same grant for each link.
type fakeGrants struct {
	granted, known atomic.Bool
	changed        chan struct{}
}

func (g *fakeGrants) Granted(string) (granted, known bool) { return g.granted.Load(), g.known.Load() }
func (g *fakeGrants) Changed() <-chan struct{}             { return g.changed }

// TestSourceGrants checks that rp_filter is off from the ADD on, and only as long as the pod has a grant.
func TestSourceGrants(t *testing.T) {
	grants := &fakeGrants{changed: make(chan struct{}, 1)}
	r := newRig(t)
	r.config.SourceGrants = grants
	r.config.Resync = time.Hour
	s := r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	if got := s.reversePath(hostNameOf(rt)); got != veth.KeepReversePath {
		t.Errorf("before the grants are known, the mode is %v", got)
	}
	rpFilter := func() string {
		value, err := os.ReadFile("/proc/sys/net/ipv4/conf/" + hostNameOf(rt) + "/rp_filter")
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(value))
	}
	grants.granted.Store(true)
	grants.known.Store(true)
	r.add(l, rt)
	if got := rpFilter(); got != "0" {
		t.Errorf("with a grant, rp_filter is %s", got)
	}
	grants.granted.Store(false)
	grants.changed <- struct{}{}
	poll.Until(t, "rp_filter is strict without the grant", func() bool { return rpFilter() == "1" })
	r.del(l, rt)
	r.clean()
}
