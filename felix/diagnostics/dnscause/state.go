// Package dnscause describes the DNS names of a packet's destination, and finds why no rule with names allows it.
package dnscause

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Learner is the part of dnspolicy.Learner that diagnostics read.
type Learner interface {
	Resolved(client, addr netip.Addr) domain.Resolutions
	Client(netip.Addr) (status.DNSClient, bool)
	Clients(namespace, pod string) []status.DNSClient
	Status() *status.DNSPolicy
}

// State is the node's DNS state for one packet at one time.
type State struct {
	At time.Time
	// Dst has the resolutions to the packet's destination, and First those to its destination before DNAT.
	Dst, First domain.Resolutions

	client    bool   // the node reads the source's answers
	fault     string // why the node learns nothing
	unread    string // why answers have recently passed unread
	untrusted netip.Addr
}

// Read returns the current state for a packet. l may be nil.
func Read(l Learner, p trace.Packet, now time.Time) State {
	s := State{At: now}
	if l == nil {
		return s
	}
	c, ok := l.Client(p.Src)
	if !ok {
		return s
	}
	s.client = true
	s.untrusted = c.Untrusted
	s.unread = c.Unread
	s.fault = l.Status().Fault()
	s.Dst = l.Resolved(p.Src, p.Dst)
	if p.FirstDst.IsValid() && p.FirstDst != p.Dst {
		s.First = l.Resolved(p.Src, p.FirstDst)
	}
	return s
}

// One address of a CDN can have thousands of names. These limits apply to a stored State, and to a description.
const (
	maxStored = 16
	maxShown  = 3
)

// Trim reduces the state to a size that can be stored for each denied flow.
func (s *State) Trim() { s.Dst, s.First = best(s.Dst, maxStored), best(s.First, maxStored) }

// best returns at most n resolutions. It prefers those that a rule matches, and then the unexpired ones.
func best(all domain.Resolutions, n int) (out domain.Resolutions) {
	for _, want := range []struct{ matched, expired bool }{{true, false}, {true, true}, {false, false}, {false, true}} {
		for _, r := range all {
			if len(out) < n && r.Matched == want.matched && r.Expired == want.expired {
				out = append(out, r)
			}
		}
	}
	return out
}

// Describe returns the destination's names without a cause, or nil if it has none.
func (s *State) Describe() *explain.DNS {
	all := slices.Concat(s.First, s.Dst)
	if len(all) == 0 {
		return nil
	}
	out, texts := &explain.DNS{Resolutions: best(all, maxShown)}, make([]string, len(all))
	for i, r := range out.Resolutions {
		texts[i] = fmt.Sprintf("%s is %s for another %s", explain.FormatChain(r.Chain), r.Addr, explain.FormatDuration(r.Expires.Sub(s.At)))
		if r.Expired { // the word "expired" is reserved for the cause
			texts[i] = fmt.Sprintf("%s was %s in an answer %s ago", explain.FormatChain(r.Chain), r.Addr, explain.FormatDuration(s.At.Sub(r.Resolved)))
		}
	}
	out.Text = plural.List(texts, maxShown)
	return out
}
