package dnspolicy

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/status"
)

// Status returns nil if no client is watched.
func (l *Learner) Status() *status.DNSPolicy {
	l.mu.Lock()
	defer l.mu.Unlock()
	st := l.health.DNSPolicy
	st.Clients = l.cache.Watched()
	if st.Clients == 0 {
		return nil
	}
	usage, evicted := l.cache.Usage()
	st.Allowed = usage.Allowed
	st.Other = usage.Other
	st.Evicted = evicted
	st.Rejected = maps.Clone(st.Rejected) // the caller reads it without the lock
	return &st
}

// Clients returns the watched clients with their resolutions. An empty namespace or pod selects all.
func (l *Learner) Clients(namespace, pod string) (out []status.DNSClient) {
	l.mu.Lock()
	clients := slices.DeleteFunc(l.watched(), func(c *cache.Client) bool {
		return namespace != "" && c.ID.Namespace != namespace || pod != "" && c.ID.Name != pod
	})
	l.mu.Unlock()
	for _, c := range clients {
		l.mu.Lock()
		st := l.describe(c)
		st.Resolutions = c.Resolutions()
		l.mu.Unlock()
		slices.SortFunc(st.Resolutions, func(a, b domain.Resolution) int { return cmp.Or(cmp.Compare(a.Chain, b.Chain), a.Addr.Compare(b.Addr)) })
		out = append(out, st)
	}
	slices.SortFunc(out, func(a, b status.DNSClient) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod))
	})
	return out
}

// Client returns the watched client with an address, without its resolutions.
func (l *Learner) Client(addr netip.Addr) (_ status.DNSClient, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.cache.ByAddress(addr); c != nil && c.Watched {
		return l.describe(c), true
	}
	return status.DNSClient{}, false
}

func (l *Learner) describe(c *cache.Client) status.DNSClient {
	now := time.Now()
	st := status.DNSClient{Untrusted: l.untrustedServer(c, now), Unread: l.unread(c, now)}
	if c.Interface != cache.Host {
		st.Namespace = c.ID.Namespace
		st.Pod = c.ID.Name
		st.Interface = c.Interface
	}
	return st
}

// untrustedServer returns a server that has recently answered the client and is still not trusted, or the zero Addr.
func (l *Learner) untrustedServer(c *cache.Client, now time.Time) netip.Addr {
	state := l.clients[c]
	if state == nil || now.Sub(state.untrustedAt) > rememberFor {
		return netip.Addr{}
	}
	if slices.Contains(l.health.Servers, netip.AddrPortFrom(state.untrusted, capture.DNSPort)) {
		return netip.Addr{}
	}
	return state.untrusted
}

// unread returns the cause for which answers to the client have last passed unread, or "" if none has for rememberFor.
func (l *Learner) unread(c *cache.Client, now time.Time) (cause string) {
	newest := now.Add(-rememberFor)
	consider := func(r *recent, threshold int, text string) {
		if r != nil && r.count >= threshold && r.last.After(newest) {
			newest, cause = r.last, text
		}
	}
	h := &l.health
	consider(&h.overruns, 1, "the agent was too slow")
	consider(&h.interruptions, 1, fmt.Sprint(h.interruptions.err))
	if state := l.clients[c]; state != nil {
		for reason, r := range rejections {
			consider(state.rejected[reason], r.threshold, r.text)
		}
	}
	return cause
}

// Sets returns the number of the kernel's sets for DNS names, and of their members.
func (l *Learner) Sets() (sets, members int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cache.Sets()
}
