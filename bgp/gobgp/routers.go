package gobgp

import "github.com/causeway-net/causeway/internal/model"

// Routers returns the established sessions with routers, sorted by address. It does not query the speaker.
func (r *Reconciler) Routers() (out []model.Router) {
	r.mu.Lock()
	l, want := r.life, r.want
	r.mu.Unlock()
	if l == nil || want == nil {
		return nil
	}
	for i := range want.Peers {
		p := &want.Peers[i]
		if p.Node != "" || p.Workload != "" {
			continue
		}
		if s := l.sessionOf(p.Addr); s.up() {
			out = append(out, model.Router{Addr: p.Addr, ID: s.id})
		}
	}
	return out
}
