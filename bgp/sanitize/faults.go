package sanitize

import (
	"fmt"
	"net/netip"
	"sync"
)

// Action is the handling of a faulty UPDATE that leaves the session established.
type Action string

// The first two are the approaches of RFC 7606, section 2.
const (
	Withdrawn Action = "treat-as-withdraw"
	Discarded Action = "attribute discard"
	Ignored   Action = "routes ignored"
)

// Fault describes an UPDATE that was not passed on whole.
type Fault struct {
	Action Action
	Reason string
	Prefix netip.Prefix // the UPDATE's first announced prefix, if that has been read
}

func (s *Session) report(action Action, reason string) {
	if s.Report == nil {
		return
	}
	f := Fault{Action: action, Reason: reason}
	for r := range routes(s.update.announced, s.update.reach) {
		f.Prefix = r.prefix
		break
	}
	s.Report(f)
}

// maxMalformed bounds the routes that a session records as malformed.
const maxMalformed = 1000

// malformedRoutes are the routes whose last UPDATE was treated as a withdrawal.
type malformedRoutes struct {
	mu      sync.Mutex // held by Receive only for writes
	reasons map[route]string
}

func (m *malformedRoutes) record(u *update) {
	if len(m.reasons) == 0 && u.malformed == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for r := range routes(u.withdrawn, u.unreach, u.announced, u.reach) {
		delete(m.reasons, r)
	}
	if u.malformed == "" {
		return
	}
	if m.reasons == nil {
		m.reasons = map[route]string{}
	}
	for r := range routes(u.announced, u.reach) {
		if len(m.reasons) < maxMalformed {
			m.reasons[r] = u.malformed
		}
	}
}

// Malformed describes the routes that the peer advertises, and that are treated as withdrawn. It returns "" if there are
// none. Any goroutine may call it.
func (s *Session) Malformed() string {
	m := &s.malformed
	m.mu.Lock()
	defer m.mu.Unlock()
	var first route
	for r := range m.reasons {
		if !first.prefix.IsValid() || r.prefix.Compare(first.prefix) < 0 {
			first = r
		}
	}
	switch n := len(m.reasons); n {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%s (%s)", first.prefix, m.reasons[first])
	case maxMalformed:
		return fmt.Sprintf("%s (%s) and at least %d more", first.prefix, m.reasons[first], n-1)
	default:
		return fmt.Sprintf("%s (%s) and %d more", first.prefix, m.reasons[first], n-1)
	}
}
