package balancer

// isolation detects that this node is cut off: no member replies, and no client's packet arrives. Such a node must keep
// its members. Otherwise it would take their UDP flows for new ones at the moment of its return.
type isolation struct {
	// sent returns the number of clients' packets that the node has sent into the tunnel.
	sent func() uint64

	quiet    int    // probe intervals since the last reply
	lastSent uint64 // at the end of the first interval without a reply
}

func (i *isolation) replied() { i.quiet = 0 }

// tick is called at the start of each probe interval, and reports whether the node is cut off.
func (i *isolation) tick() bool {
	i.quiet++
	switch i.quiet {
	case 1:
		return false
	case 2:
		i.lastSent = i.sent()
		return true
	}
	return i.sent() == i.lastSent
}
