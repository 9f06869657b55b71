package status

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/domain"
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
	// Resolutions are sorted by chain and address.
	Resolutions []domain.Resolution `json:"resolutions,omitempty"`
}
