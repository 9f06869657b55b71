package wireguard

import (
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/internal/model"
)

// peer is another node with a key.
type peer struct {
	key  wgtypes.Key
	addr netip.Addr
	// held is set if the datastore no longer has the key, and the device keeps it for the node's blocks.
	held bool
	// standby is set if another key has the same address. Only that one is probed.
	standby bool
}

// history is the part of a plan's input that comes from the device. The zero value is that of an unread device.
type history struct {
	peers   map[wgtypes.Key]peerState
	allowed map[netip.Prefix]wgtypes.Key
	// expired has the nodes without a key whose last key is no longer held.
	expired map[string]bool
}

// addPeers decides which nodes are peers. If nodes with different addresses publish one key, the node that is configured
// with it keeps it, so that copying a key cannot end the encryption to its owner.
func (p *plan) addPeers(snap *model.Snapshot, family int, h history) {
	size := len(snap.Nodes)
	if !p.addr.IsValid() { // required mode also plans a family that the cluster lacks
		size = 0
	}
	owner, copied := make(map[wgtypes.Key]*model.Node, size), map[wgtypes.Key]bool{}
	p.peers = make(map[string]peer, size)
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		addr := n.Address(family == 1)
		if !addr.IsValid() {
			continue
		}
		if p.inPods(addr) {
			p.hosts = append(p.hosts, addr)
		}
		key, err := wgtypes.ParseKey(n.WireGuard[family].Key)
		if err == nil {
			if other, seen := owner[key]; seen && other.Address(family == 1) != addr {
				copied[key] = true
			}
			owner[key] = n
		}
		if n.Name == p.self {
			continue
		}
		if p.nodes++; err != nil || addr == p.addr {
			p.keyless = append(p.keyless, n.Name)
		} else {
			p.peers[n.Name] = peer{key: key, addr: addr}
		}
	}
	for node, q := range p.peers {
		if copied[q.key] && h.allowed[hostPrefix(q.addr)] != q.key {
			delete(p.peers, node)
			p.keyless = append(p.keyless, node)
		}
	}
	if p.enabled {
		p.holdKeys(snap, family, h, owner)
	}
	p.shareAddresses(h)
}

// holdKeys keeps the peers of nodes that still have blocks, but no key in the datastore. A Node that is deleted, or is
// registered again without its annotations, then does not return to clear text. published has the keys of all nodes.
func (p *plan) holdKeys(snap *model.Snapshot, family int, h history, published map[wgtypes.Key]*model.Node) {
	p.missing = map[string]bool{}
	for _, c := range p.claims {
		if _, isPeer := p.peers[c.node]; isPeer || c.node == p.self {
			continue
		}
		key, known := h.allowed[c.prefix]
		addr := h.peers[key].endpoint.Addr()
		switch n := snap.Node(c.node); {
		case n == nil:
			p.missing[c.node] = true
		case n.Address(family == 1).IsValid():
			addr = n.Address(family == 1)
		case !slices.Contains(p.keyless, c.node): // it has pods of the family, and no address for a tunnel
			p.keyless, p.nodes = append(p.keyless, c.node), p.nodes+1
		}
		if _, taken := published[key]; known && !taken && addr.IsValid() && addr != p.addr && !h.expired[c.node] {
			p.peers[c.node] = peer{key: key, addr: addr, held: true}
			p.unsettled = p.unsettled || !p.missing[c.node]
		}
	}
}

// shareAddresses chooses one key for each address that several peers have, as when the Node of a replaced machine
// remains. The device has all of them, so the machine that runs completes a handshake, and its key then wins.
func (p *plan) shareAddresses(h history) {
	better := func(a, b peer) bool {
		at, bt, configured := h.peers[a.key].handshake, h.peers[b.key].handshake, h.allowed[hostPrefix(a.addr)]
		switch {
		case a.held != b.held:
			return b.held
		case !at.Equal(bt):
			return at.After(bt)
		case configured == a.key || configured == b.key:
			return configured == a.key
		}
		return slices.Compare(a.key[:], b.key[:]) < 0
	}
	best := make(map[netip.Addr]string, len(p.peers))
	for node, q := range p.peers {
		if other, taken := best[q.addr]; !taken || better(q, p.peers[other]) {
			best[q.addr] = node
		}
	}
	if len(best) == len(p.peers) {
		return
	}
	for node, q := range p.peers {
		if q.key != p.peers[best[q.addr]].key {
			q.standby, p.unsettled = true, true
			p.peers[node] = q
		}
	}
}
