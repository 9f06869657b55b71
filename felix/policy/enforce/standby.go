package enforce

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// SetStandby changes Endpoint.Standby of an attached pod, and deletes no connection. It does not wait for the kernel.
// No packet waits for this change either: a standby pod can send as soon as it has its routes.
func (e *Enforcer) SetStandby(key model.AttachmentKey, standby bool) {
	defer e.moved()
	e.mu.Lock()
	defer e.mu.Unlock()
	changed := e.pods.setStandby(key, standby)
	if changed && e.flushed > 0 { // otherwise the first update of the datastore applies it
		e.began = time.Now()
		e.flush()
	}
}

func (p *pods) setStandby(key model.AttachmentKey, standby bool) (changed bool) {
	id, ok := p.attached[key]
	if !ok {
		return false
	}
	x := p.byID[id]
	i := slices.IndexFunc(x.attached, func(ep model.Endpoint) bool { return ep.Key == key })
	if x.attached[i].Standby == standby {
		return false
	}
	x.attached[i].Standby = standby
	_ = p.update(id, x) // cannot fail: the endpoints were already valid
	return true
}
