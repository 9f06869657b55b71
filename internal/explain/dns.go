package explain

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// DNS describes the DNS names of a packet's destination, as its source had resolved them at the time of the packet.
type DNS struct {
	// Resolutions has the most relevant ones, in that order.
	Resolutions domain.Resolutions `json:"resolutions,omitempty"`
	// Cause and Remedy are set only if rules with names bear on a denial.
	Cause  DNSCause `json:"cause,omitempty"`
	Text   string   `json:"text,omitempty"`
	Remedy string   `json:"remedy,omitempty"`
}

// DNSCause is the reason why no rule with DNS names allows a packet.
type DNSCause string

// The causes.
const (
	DNSExpired     DNSCause = "expired"
	DNSEvicted     DNSCause = "evicted"
	DNSOtherName   DNSCause = "otherName"
	DNSUnresolved  DNSCause = "unresolved"
	DNSUnread      DNSCause = "unread" // answers to the client have recently passed unread
	DNSUntrusted   DNSCause = "untrusted"
	DNSNotLearning DNSCause = "notLearning"
	DNSService     DNSCause = "service"
	DNSLate        DNSCause = "late"  // the address was allowed just after the packet
	DNSQuery       DNSCause = "query" // the packet is a DNS query
)

// Name returns the queried name of the first resolution, or "". d may be nil.
func (d *DNS) Name() string {
	if d == nil || len(d.Resolutions) == 0 {
		return ""
	}
	return d.Resolutions[0].Chain.First()
}

// FormatChain returns a queried name with the targets of its CNAME records.
func FormatChain(chain domain.Names) string {
	name, targets, ok := strings.Cut(string(chain), " ")
	if !ok {
		return name
	}
	return fmt.Sprintf("%s (CNAME %s)", name, strings.ReplaceAll(targets, " ", ", "))
}

// FormatDuration returns a duration in one unit. A negative one is "0 s".
func FormatDuration(d time.Duration) string {
	switch {
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	case d >= 5*time.Minute:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return fmt.Sprintf("%d s", max(d, 0)/time.Second)
}

// Resolver is a Fabric that can read the DNS names that a node has learned.
type Resolver interface {
	// Resolved returns the addresses to which a client on the node has resolved a name, the best first. If there is
	// none, the error has the reason.
	Resolved(ctx context.Context, node string, client netip.Addr, name string) ([]netip.Addr, error)
}

// findDestination is Fabric.Find, but also accepts a DNS name that the source has resolved, which it then returns. It
// sends no query: the answer could differ from the source's, and would allow nothing for it.
func findDestination(ctx context.Context, f Fabric, from Place, text string) (to Place, name string, err error) {
	to, err = f.Find(ctx, text)
	resolver, ok := f.(Resolver)
	name = strings.ToLower(strings.TrimSuffix(text, "."))
	unknown := errors.Is(err, ErrNotFound) || errors.Is(err, ErrNotLocal)
	if !ok || !unknown || !strings.Contains(text, ".") || !domain.Valid(name) {
		return to, "", err
	}
	if from.Node == "" || len(from.Addresses) == 0 {
		return to, "", errors.New("no node has this name, and a DNS name needs a pod or a node as the source")
	}
	addrs, err := resolver.Resolved(ctx, from.Node, from.Addresses[0], name)
	return Place{Name: name, Addresses: addrs}, name, err
}

// setName records that the destination is one of the addresses of a DNS name.
func (a *Answer) setName(name string, addrs []netip.Addr) {
	a.Name = name
	for _, addr := range addrs {
		if addr != a.To && addr.Is4() == a.To.Is4() {
			a.MoreAddresses++
		}
	}
}
