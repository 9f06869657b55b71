package felix

import (
	"sync"

	"github.com/causeway-net/causeway/internal/model"
)

// exemptions are the features whose packets with model.ExemptMark must pass host policy and the host's firewall.
type exemptions struct {
	mu               sync.Mutex
	egress, balancer bool
}

// setExemption sets a field of d.exemptions, and applies the result.
func (d *Dataplane) setExemption(feature *bool, on bool) {
	e := &d.exemptions
	e.mu.Lock()
	defer e.mu.Unlock()
	*feature = on
	var mark uint32
	if e.egress || e.balancer {
		mark = model.ExemptMark
	}
	d.filter.SetExemptMark(mark)
	d.policy.SetExemptMark(mark)
}
