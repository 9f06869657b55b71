package model

import (
	"net/netip"
	"slices"
	"time"
)

// BalancerDevice is the VXLAN device through which nodes pass the packets of balanced Services.
const BalancerDevice = "balance.cali"

// Balancer is the configuration of the load balancer. Its zero value disables it.
type Balancer struct {
	// Ranges contain the LoadBalancer addresses and external IPs that are balanced.
	Ranges []netip.Prefix `json:"Ranges"`
	Port   int            `json:"Port"`
	// Cookie is a value in each tunnel packet that pods and outside hosts do not know.
	Cookie [5]byte `json:"-"`
}

// Enabled reports whether any address is balanced.
func (b *Balancer) Enabled() bool { return len(b.Ranges) > 0 }

// Contains reports whether an address is in one of the ranges.
func (b *Balancer) Contains(addr netip.Addr) bool {
	return slices.ContainsFunc(b.Ranges, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// Forwarding has the fields of a Service that select the endpoint of a connection from outside the cluster.
type Forwarding struct {
	Ports []ServicePort // those of TCP and UDP
	// SourceRanges is loadBalancerSourceRanges. It does not apply to external IPs, or to a family without a range.
	SourceRanges []netip.Prefix
	// Affinity is the timeout of sessionAffinity ClientIP, or 0.
	Affinity time.Duration
	// Topology names the setting with which kube-proxy prefers near endpoints, or is empty.
	Topology string
	// Hints is set if an endpoint has topology hints. kube-proxy also follows them without that setting.
	Hints bool
	// SCTP is set if the Service also has a port of that protocol.
	SCTP bool
}

// ServicePort is one port of a Service.
type ServicePort struct {
	NamedPortNumber
	Backends [2]Backends // by FamilyIndex
}

// NamedPortNumber is a port of a Service or of an EndpointSlice. Name and Protocol join the two.
type NamedPortNumber struct {
	Name     string
	Protocol uint8
	Number   uint16
}

// Backends are the endpoints of one port and family.
type Backends struct {
	// Nodes are the nodes with an endpoint in any state, sorted. An endpoint without a node name is listed as "".
	Nodes []BackendNode
	// Local are this node's ready endpoints, or else its terminating ones that still serve. They are sorted.
	Local []netip.AddrPort
}

// BackendNode counts the endpoints of one node that accept new connections.
type BackendNode struct {
	Name               string
	Ready, Terminating uint32
}
