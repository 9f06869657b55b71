// Package egressresolver computes which egress address each pod uses, and which pods may use the addresses that this
// node holds. It turns gateways, policies, namespaces and pods into a stream of model.EgressUpdate.
//
// It is pure. A changed pod costs that pod. A changed gateway or policy costs one evaluation per distinct selection,
// and the pods whose result changes (I8).
package egressresolver

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Config is the part of the input that is built together with a snapshot. It is immutable.
type Config struct {
	Support  model.EgressSupport
	Gateways []Gateway         // sorted by namespace and name
	Policies map[string][]Rule // the EgressGatewayPolicies by name
	// GatewaysRead and PoliciesRead are the states of the two kinds in the datastore.
	GatewaysRead, PoliciesRead Read
	// Ranges and Blocks replace the pods in a directory datastore. No two ranges have the same Source.
	Ranges []Range
	Blocks []model.Block
}

// Read is the state of one kind. Its zero value means that all objects are known.
type Read struct {
	Pending bool   // the objects were not read yet
	Refused string // why they cannot be read, and the remedy
}

// Complete reports whether all objects of the kind are known.
func (r Read) Complete() bool { return r == Read{} }

// Gateway is a valid EgressGateway.
type Gateway struct {
	Key       model.Object
	Labels    map[string]string
	Clients   model.Selector // clientNamespaceSelector; nil permits all namespaces
	Addresses []model.EgressAddress
}

// Rule selects the gateways for one or two destinations.
type Rule struct {
	To          []netip.Prefix // at most one of each family
	Gateways    model.Selector // nil: the destinations are routed as usual
	Namespaces  model.Selector // of the gateways; nil: the client's namespace
	PreferLocal bool
}

// Everywhere has the destinations of a rule that names none. It must not be changed.
var Everywhere = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}

// Range selects clients by address.
type Range struct {
	Source  netip.Prefix
	Gateway model.Object // the gateway that lists the range
	Policy  string       // the EgressGatewayPolicy of the clients; empty: they use Gateway for all destinations
}

// holds reports whether the node is a holder of any address.
func (c *Config) holds(node string) bool {
	return slices.ContainsFunc(c.Gateways, func(g Gateway) bool {
		return slices.ContainsFunc(g.Addresses, func(a model.EgressAddress) bool { return slices.Contains(a.Holders, node) })
	})
}
