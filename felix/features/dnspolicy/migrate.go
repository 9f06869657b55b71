package dnspolicy

import (
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
)

// Export returns the answers that a pod has received for some addresses, or all its answers without only.
func (l *Learner) Export(pod netip.Addr, only ...netip.Addr) []cache.Answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.cache.Pod(pod)
	if c == nil {
		return nil
	}
	return c.Export(only, time.Now())
}

// Import adds the answers that a virtual machine has received on another node. It does not wait for the kernel.
func (l *Learner) Import(pod netip.Addr, answers []cache.Answer) {
	if len(answers) == 0 {
		return
	}
	l.mu.Lock()
	if c := l.cache.Pod(pod); c != nil {
		for _, a := range answers {
			l.cache.Import(c, a, time.Now())
			l.enforcer.ReconsiderCut(a.Address)
		}
	}
	l.mu.Unlock()
	l.flush()
}
