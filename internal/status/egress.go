package status

import "net/netip"

// Egress is the state of egress addresses as the kernel and the probes have it.
type Egress struct {
	// Addresses are those that this node holds, or that its pods use.
	Addresses []EgressAddress `json:"addresses,omitempty"`
	// Blocked are the pods of this node whose traffic is dropped for some destination.
	Blocked []EgressBlocked `json:"blocked,omitempty"`
	// Dropped counts dropped packets by reason. It is read only for a detailed status.
	Dropped map[string]uint64 `json:"dropped,omitempty"`
}

// EgressAddress is one egress address as this node observes it.
type EgressAddress struct {
	Address netip.Addr `json:"address"`
	Gateway string     `json:"gateway"` // namespace/name
	Holders []string   `json:"holders"` // the preferred one first
	// Active is the holder to which the fabric delivers this node's probes. It is empty while no holder replies.
	Active string `json:"active,omitempty"`
	// Via is the holder to which this node sends its pods' packets.
	Via string `json:"via,omitempty"`
	// Changes counts the changes of Via since the agent started.
	Changes uint64 `json:"changes,omitempty"`
	// Pods are this node's clients, as namespace/name, or as an address if the pod has no name.
	Pods []string `json:"pods,omitempty"`
	// Held is set if this node is a holder and its translation is programmed.
	Held bool `json:"held,omitempty"`
	// Accepted counts the sources for which this node translates.
	Accepted int `json:"accepted,omitempty"`
}

// EgressBlocked is a pod without a usable gateway.
type EgressBlocked struct {
	Pod    string       `json:"pod"`
	To     netip.Prefix `json:"to"`
	Reason string       `json:"reason"`
}
