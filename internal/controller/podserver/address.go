package podserver

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

// addressInterval is how often the host's addresses are read.
const addressInterval = 2 * time.Second

// addressChooser chooses the address on which a replica listens. A pod gets its node's address once, at its start. A
// socket stays open when that address is removed, so no error shows the change.
type addressChooser struct {
	configured netip.AddrPort
	shards     shardCache
	log        *slog.Logger

	readAt time.Time
	chosen netip.Addr
	err    error
}

// choose returns the configured address if the host has it, and otherwise the address of this host's Node.
func (c *addressChooser) choose() (netip.AddrPort, error) {
	if time.Since(c.readAt) >= addressInterval {
		c.readAt = time.Now()
		c.update()
	}
	return netip.AddrPortFrom(c.chosen, c.configured.Port()), c.err
}

func (c *addressChooser) update() {
	configured := c.configured.Addr()
	local, err := hostAddresses()
	switch {
	case err != nil && c.chosen.IsValid(): // no evidence of a change
	case err != nil, configured.IsLoopback(), local[configured.WithZone("").Unmap()]:
		c.chosen, c.err = configured, nil
	case local[c.chosen]: // the replacement still exists
	default:
		c.chosen, c.err = ownNodeAddress(c.shards.allNodes(), local), nil
		if !c.chosen.IsValid() {
			c.err = fmt.Errorf("this host has neither the address %s of --pod-stream-address nor the InternalIP of exactly one Node; "+
				"check the kubelet's --node-ip, and restart the kubelet", configured)
			return
		}
		c.log.Info("this host lacks the address of --pod-stream-address; using the InternalIP of its Node", "configured", configured, "address", c.chosen)
	}
}

func hostAddresses() (map[netip.Addr]bool, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	out := map[netip.Addr]bool{}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out[p.Addr()] = true
		}
	}
	return out, nil
}

// ownNodeAddress returns the first local InternalIP of the only Node that has one. It returns the zero value if no Node
// or several have one, because a guess could publish an address that leads to another host.
func ownNodeAddress(nodes []nodeshard.Node, local map[netip.Addr]bool) netip.Addr {
	isLocal := func(a corev1.NodeAddress) bool {
		addr, err := netip.ParseAddr(a.Address)
		return err == nil && a.Type == corev1.NodeInternalIP && addr.IsGlobalUnicast() && local[addr]
	}
	var found []netip.Addr
	for _, n := range nodes {
		if i := slices.IndexFunc(n.Addresses, isLocal); i >= 0 {
			found = append(found, netip.MustParseAddr(n.Addresses[i].Address))
		}
	}
	if len(found) != 1 {
		return netip.Addr{}
	}
	return found[0]
}

// allNodes returns the Nodes of the cached shards. It skips a shard that cannot be decoded.
func (c shardCache) allNodes() (out []nodeshard.Node) {
	index := c.get(nodeshard.IndexName).Index
	if index == nil {
		return nil
	}
	for i := range index.Shards {
		if nodes, err := nodeshard.Decode(c.get(nodeshard.ShardName(i)).Nodes); err == nil {
			out = append(out, nodes...)
		}
	}
	return out
}
