// Package balancer keeps the connections to a Service alive when routers move them to another node.
//
// The node that receives a packet hashes it to its owner: a node with ready endpoints, by its share of them. It sends
// the packet there through VXLAN, and keeps no state. The owner translates a new connection to one of its own
// endpoints, and replies directly.
//
// A change of the endpoints gives some connections another owner. An owner without the connection starts a search: the
// packet visits the members, which are all nodes with an endpoint, in the order of their addresses. The member with the
// connection delivers the packet and sends a copy to the owner, which then forwards directly. No node needs a history
// of changes. The order is the same on all nodes, so a search ends even if their lists of members differ.
//
// Packets enter the tunnel by the statement "dup", and the original is dropped. That is the only way to forward a packet
// after a lookup in conntrack without creating an entry. The inner TTL carries the phase of a packet.
//
// Packets that these rules miss reach kube-proxy. The guard, a second table, keeps it from masquerading them.
package balancer
