package features

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

type switched struct {
	use     Use
	set     bool
	running atomic.Bool
}

func (*switched) String() string            { return "switched" }
func (*switched) Faults() fault.List        { return nil }
func (*switched) Needs() Inputs             { return OwnNode | Current | BGPConfiguration }
func (s *switched) Use(*model.Snapshot) Use { return s.use }
func (s *switched) Set(*model.Snapshot)     { s.set = true }

func (s *switched) Run(ctx context.Context) error {
	s.running.Store(true)
	<-ctx.Done()
	return nil
}

func TestRunner(t *testing.T) {
	nodes := []model.Node{{Name: "a"}}
	unknown := model.BGPConfig{Unknown: true}
	for name, c := range map[string]struct {
		snap         model.Snapshot
		use          Use
		set, running bool
	}{
		"unused":                           {model.Snapshot{Nodes: nodes}, Unused, true, false},
		"enabled":                          {model.Snapshot{Nodes: nodes}, Enabled, true, true},
		"disabled":                         {model.Snapshot{Nodes: nodes}, Leftover, true, true},
		"no Node":                          {model.Snapshot{}, Enabled, false, true},
		"the disk cache":                   {model.Snapshot{Nodes: nodes, Saved: true}, Enabled, false, true},
		"disabled by a missing object":     {model.Snapshot{Nodes: nodes, BGP: unknown}, Leftover, false, true},
		"enabled despite a missing object": {model.Snapshot{Nodes: nodes, BGP: unknown}, Enabled, true, true},
		"unused with a missing object":     {model.Snapshot{Nodes: nodes, BGP: unknown}, Unused, true, false},
		"another object is missing":        {model.Snapshot{Nodes: nodes, FelixUnknown: true}, Leftover, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &switched{use: c.use}
			r := NewRunner("a", f)
			go func() { _ = r.Tasks()[0].Run(t.Context()) }()
			r.Set(&c.snap)
			synctest.Wait()
			if f.set != c.set || f.running.Load() != c.running {
				t.Errorf("%s: Set was called: %t, Run was called: %t", name, f.set, f.running.Load())
			}
		})
	}
}
