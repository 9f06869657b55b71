package status

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// DNSPolicy is the state of policy by DNS name on one node. The counters start with the agent.
type DNSPolicy struct {
	// Learning is set while the kernel passes answers to the agent, and the parser runs.
	Learning bool `json:"learning"`
	// Servers are the trusted servers in the kernel's rules.
	Servers []netip.AddrPort `json:"servers,omitempty"`
	// Clients is the number of pods whose answers are read. The host counts as one.
	Clients int `json:"clients"`
	// Allowed is the number of unexpired resolutions that a rule matches. Other is the number of the remaining ones.
	Allowed int `json:"allowed"`
	Other   int `json:"other"`

	Answers uint64 `json:"answers"` // accepted answers with addresses
	Held    uint64 `json:"held"`    // answers that waited for a write to the kernel
	Late    uint64 `json:"late"`    // held answers that were released without that write
	Evicted uint64 `json:"evicted"` // allowed resolutions that a limit ended or refused
	// Overruns counts the times that packets passed unread because the agent was too slow.
	Overruns uint64 `json:"overruns"`
	// Rejected counts the ignored packets of trusted servers, by reason.
	Rejected map[string]uint64 `json:"rejected,omitempty"`
}

// DNSClient is a pod, or the host, whose answers are read.
type DNSClient struct {
	// Namespace, Pod and Interface are empty for the host.
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
	Interface string `json:"interface,omitempty"`
	// Untrusted is a server outside dnsTrustedServers that has answered the client in the last ten minutes.
	Untrusted netip.Addr `json:"untrusted,omitzero"`
	// Unread is the cause for which answers have passed unread in the last ten minutes, if any have.
	Unread string `json:"unread,omitempty"`
	// Resolutions are sorted by chain and address.
	Resolutions []domain.Resolution `json:"resolutions,omitempty"`
}

// Fault returns why the node learns no addresses, or "". d may be nil.
func (d *DNSPolicy) Fault() string {
	switch {
	case d == nil || !d.Learning:
		return "the agent does not receive or parse DNS answers"
	case len(d.Servers) == 0:
		return "no server of dnsTrustedServers is known"
	}
	return ""
}

// maxListed limits the servers or policies in a message.
const maxListed = 4

// formatDNSPolicy has no counters, because the page shows it.
func formatDNSPolicy(st *Status) []string {
	d := st.DNSPolicy
	switch {
	case d == nil:
		return nil
	case d.Fault() != "":
		return row("not learning: %s", d.Fault())
	}
	servers := make([]string, len(d.Servers))
	for i, s := range d.Servers {
		servers[i] = s.String()
	}
	return row("learning for %s from %s", plural.Count(d.Clients, "client", "clients"), plural.List(servers, maxListed))
}

func formatDNSCounters(st *Status) []string {
	d := st.DNSPolicy
	if d == nil {
		return nil
	}
	parts := slices.Concat(row("%s allowed, %d other; %s, %d held", plural.Count(d.Allowed, "address", "addresses"), d.Other, plural.Count(d.Answers, "answer", "answers"), d.Held),
		rowIfSet("%d late", d.Late), rowIfSet("evicted addresses: %d", d.Evicted), rowIfSet("overruns: %d", d.Overruns))
	for _, reason := range slices.Sorted(maps.Keys(d.Rejected)) {
		if n := d.Rejected[reason]; n > 0 {
			parts = append(parts, fmt.Sprintf("rejected (%s): %d", reason, n))
		}
	}
	return row("%s", strings.Join(parts, ", "))
}
