package server

// A session with a peer on a link starts on the single-hop port. FRR uses the multihop port for such a
// peer if the BGP session has ttl-security or ebgp-multihop, and BIRD does not. The node's configuration
// cannot show which one applies. So a session that is not Up listens on both ports, and moves to the
// port that the peer uses. Its packets must have TTL 255 and arrive on its link on either port.

// other returns the other BFD port of the same address family.
func (p place) other() place { return place{p.v6, !p.multihop} }

// listen opens the ports that a session needs and returns them. It is called with mu held.
func (s *Server) listen(l *live) []place {
	current, both := l.ports()
	err := s.openPort(current, l.place.multihop)
	l.setListenError(err)
	if err != nil || !both {
		return []place{current}
	}
	_ = s.openPort(current.other(), false) // most peers do not need it
	return []place{current, current.other()}
}

// openPort opens a port unless it is open. routed is true if packets that crossed a router must arrive.
func (s *Server) openPort(p place, routed bool) error {
	if s.inlets[p] == nil {
		in, err := openInlet(p, routed, s.take)
		if err != nil {
			return err
		}
		s.inlets[p] = in
	}
	if routed {
		return s.inlets[p].allowRouted(true)
	}
	return nil
}

// reconcilePorts opens the ports that sessions need, and returns the other ports for the caller to close.
// It is called with mu held.
func (s *Server) reconcilePorts() (unused []*inlet) {
	routed := map[place]bool{} // has a key for each port in use
	for _, l := range s.discrs {
		for _, p := range s.listen(l) {
			routed[p] = routed[p] || l.place.multihop
		}
	}
	for p, in := range s.inlets {
		allow, used := routed[p]
		if !used {
			unused = append(unused, in)
			delete(s.inlets, p)
		} else if err := in.allowRouted(allow); err != nil {
			s.log.Debug("cannot change the TTL filter", "port", p.port(), "error", err)
		}
	}
	return unused
}
