package status

import (
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// Part is a part of the agent that reports its own state.
type Part interface {
	// AddStatus fills the part's fields of st. Unless detailed is set, it must read only memory.
	AddStatus(st *Status, detailed bool)
	// Faults returns the faults that need an operator although the node may be ready. It may read the kernel.
	Faults() fault.List
}

// Check returns why a part is not ready, or nil. It must return quickly.
type Check func() error

// All returns a Check that returns the first error of checks.
func All(checks ...Check) Check {
	return func() error {
		for _, check := range checks {
			if err := check(); err != nil {
				return err
			}
		}
		return nil
	}
}

// warningsTTL is how long Summary reuses the warnings.
const warningsTTL = 10 * time.Second

// Collector builds the agent's Status from its parts.
type Collector struct {
	Node, Version string
	Started       time.Time
	Ready         Check
	Parts         []Part

	mu       sync.Mutex // guards the fields below
	warnings fault.List
	readAt   time.Time
}

// Status returns the complete status. It may take a second.
func (c *Collector) Status() Status { return c.collect(c.readWarnings(), true) }

// Summary returns the status without the slow details. It is cheap enough to call every second.
func (c *Collector) Summary() Status {
	c.mu.Lock()
	if time.Since(c.readAt) > warningsTTL {
		c.warnings, c.readAt = c.readWarnings(), time.Now()
	}
	warnings := c.warnings
	c.mu.Unlock()
	return c.collect(warnings, false)
}

func (c *Collector) readWarnings() (out fault.List) {
	for _, p := range c.Parts {
		out = append(out, p.Faults()...)
	}
	return out
}

func (c *Collector) collect(warnings fault.List, detailed bool) Status {
	st := Status{Node: c.Node, Version: c.Version, Started: c.Started, Ready: true}
	st.AddFaults(warnings)
	if err := c.Ready(); err != nil {
		st.Ready, st.NotReady = false, err.Error()
	}
	for _, p := range c.Parts {
		p.AddStatus(&st, detailed)
	}
	st.foldFaults()
	st.Now = time.Now()
	return st
}

// AddProblems appends problems to s.Problems. It skips a problem if an earlier call has added one for the same field.
func (s *Status) AddProblems(problems []model.Problem) {
	if len(problems) == 0 {
		return
	}
	type key struct {
		object  model.Object
		field   string
		ignored bool
	}
	reported := make(map[key]bool, len(s.Problems))
	for _, p := range s.Problems {
		reported[key{p.Object, p.Field, p.Ignored}] = true
	}
	s.Problems = append(s.Problems, slices.DeleteFunc(slices.Clone(problems), func(p model.Problem) bool {
		return reported[key{p.Object, p.Field, p.Ignored}]
	})...)
}

// Messages returns the texts of the errors that are not nil.
func Messages(errs ...error) []string {
	var out []string
	for _, err := range errs {
		if err != nil {
			out = append(out, err.Error())
		}
	}
	return out
}
