package flows

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

const (
	// maxChains and maxChainBytes limit DNS.Chains.
	maxChains     = 16
	maxChainBytes = 2048
	// maxSiblings is the number of names of one parent domain that stay exact above these limits.
	maxSiblings = 2
)

// DNS has the names that the source had resolved to the destination's address. Only the source's node knows them.
type DNS struct {
	// Chains has the sorted CNAME chains, separated by commas. With More, a chain may be a wildcard.
	Chains string `json:"chains,omitempty"`
	// Read is set if the node read the source's answers. Otherwise the names are unknown.
	Read bool `json:"read,omitempty"`
	// Expired is set if the names had expired before the connection began.
	Expired bool `json:"expired,omitempty"`
	// More is set if names were omitted, or replaced by wildcards.
	More bool `json:"more,omitempty"`
}

// NewDNS returns the value for the chains of one address. Above the limits it prefers the first chains.
func NewDNS(chains ...domain.Names) DNS {
	d, size := DNS{Read: true}, 0
	for _, c := range chains {
		size += len(c)
	}
	var siblings map[string]int
	if d.More = len(chains) > maxChains || size > maxChainBytes; d.More {
		siblings = map[string]int{}
		for _, c := range chains {
			siblings[ParentWildcard(queried(c))]++
		}
	}
	kept, room := make([]string, 0, maxChains), maxChainBytes
	for _, c := range chains {
		text := string(c)
		if d.More {
			if text = queried(c); siblings[ParentWildcard(text)] > maxSiblings {
				text = ParentWildcard(text)
			}
		}
		if len(kept) < maxChains && len(text) <= room && !slices.Contains(kept, text) {
			kept, room = append(kept, text), room-len(text)
		}
	}
	slices.Sort(kept)
	d.Chains = strings.Join(kept, ",")
	return d
}

// EachChain iterates over the chains.
func (d DNS) EachChain() iter.Seq[domain.Names] {
	return func(yield func(domain.Names) bool) {
		for c := range strings.SplitSeq(d.Chains, ",") {
			if c != "" && !yield(domain.Names(c)) {
				return
			}
		}
	}
}

// Names returns the names of all chains. A pattern matches a wildcard among them only if it covers the whole wildcard.
func (d DNS) Names() domain.Names {
	var chains []string
	for c := range d.EachChain() {
		chains = append(chains, string(domain.WithoutSearchPath(c))) // earlier releases recorded the search path
	}
	return domain.Join(chains...)
}

// Domains returns the sorted names that the application has used.
func (d DNS) Domains() (out []string) {
	for c := range d.EachChain() {
		out = append(out, queried(c))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Summary replaces each chain by a wildcard.
func (d DNS) Summary(wildcard func(name string) string) DNS {
	names := d.Domains()
	for i, name := range names {
		names[i] = wildcard(name)
	}
	slices.Sort(names)
	d.Chains, d.More = strings.Join(slices.Compact(names), ","), true
	return d
}

// ParentWildcard replaces the first label by "*", if two or more remain.
func ParentWildcard(name string) string {
	if _, parent, _ := strings.Cut(name, "."); strings.Contains(parent, ".") {
		return "*." + parent
	}
	return name
}

// SiteWildcard replaces the labels before the last two by "*".
func SiteWildcard(name string) string {
	for strings.Count(name, ".") > 2 {
		_, name, _ = strings.Cut(name, ".")
	}
	return ParentWildcard(name)
}

// InCluster reports whether a name is in Kubernetes' default cluster domain.
func InCluster(name string) bool { return strings.HasSuffix(name, ".cluster.local") }

// OutsideName returns the first name of a chain that is neither in the cluster, nor the next name with a search domain
// appended, as CoreDNS's autopath answers. It returns "" if there is none.
func OutsideName(chain domain.Names, inCluster func(string) bool) string {
	for rest := string(chain); rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, " ")
		if !inCluster(name) && !strings.HasPrefix(name, domain.Names(rest).First()+".") {
			return name
		}
	}
	return ""
}

func queried(chain domain.Names) string {
	if name := OutsideName(chain, InCluster); name != "" {
		return name
	}
	return chain.First()
}

// Expiry is the number of seconds from the expiry of a name to the last packet that was denied because of it, rounded up.
// It is 0 if no denial had that cause.
type Expiry uint32

// Update keeps the value of the last denial. newer reports whether o is from a later row or record.
func (e *Expiry) Update(o Expiry, newer bool) {
	if o != 0 && (newer || *e == 0) {
		*e = o
	}
}

// Note returns the text that follows the denying rule, or "".
func (e Expiry) Note() string {
	if e == 0 {
		return ""
	}
	return fmt.Sprintf("; the DNS name expired %v before the last attempt", time.Duration(e)*time.Second)
}
