package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/ipam/manifest"
)

// TestBlockCacheVersions checks that a delayed watch event is ignored, and that a lower resourceVersion after an etcd
// restore is accepted.
func TestBlockCacheVersions(t *testing.T) {
	now := t0
	var changes []string
	l := newBlockCache(discard, func() time.Time { return now }, func(_, e *entry) {
		changes = append(changes, e.obj.ResourceVersion)
	})
	watched := func(version string) {
		o := manifest.ToV3(testBlock("a", "a/p"), 1)
		o.UID, o.ResourceVersion = "u", version
		l.put(o)
	}
	wrote := func(version string) {
		o := manifest.ToV3(testBlock("a", "a/p"), 1)
		o.UID, o.ResourceVersion = "u", version
		l.written(o)
	}
	for _, step := range []struct {
		put     func(string)
		version string
		after   time.Duration
	}{
		{watched, "10", 0}, {wrote, "12", 0},
		{watched, "11", time.Second}, // late
		{watched, "12", time.Second},
		{watched, "7", time.Second}, // restored
		{wrote, "9", time.Second},
		{watched, "8", 2 * watchLag}, // restored
	} {
		now = now.Add(step.after)
		step.put(step.version)
	}
	if got := strings.Join(changes, " "); got != "10 12 12 7 9 8" {
		t.Errorf("versions %s, want 10 12 12 7 9 8", got)
	}
}

// TestBlockCacheKeepsNewBlock checks that late events of a deleted block do not replace the block that the controller
// has created with the same name. With blocks of one address that happens whenever an address changes its owner.
func TestBlockCacheKeepsNewBlock(t *testing.T) {
	l := newBlockCache(discard, func() time.Time { return t0 }, func(_, _ *entry) {})
	deleted, created := manifest.ToV3(testBlock("a", "a/p"), 1), manifest.ToV3(testBlock("a", "a/p"), 1)
	deleted.UID, deleted.ResourceVersion = "old", "10"
	created.UID, created.ResourceVersion = "new", "13"
	l.written(created)
	l.put(deleted)
	l.drop(deleted)
	if e := l.get(created.Name); e == nil || e.obj != created {
		t.Errorf("the cache has %+v", e)
	}
}
