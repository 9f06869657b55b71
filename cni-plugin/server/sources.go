package server

import "github.com/causeway-net/causeway/cni-plugin/veth"

// SourceGrants lists the pods that may send from IPv4 addresses that are not routed to them. Their links have no
// rp_filter, and only the packet filter checks their sources.
type SourceGrants interface {
	// Granted reports whether the pod on a link has a grant. known is false until the datastore has been read.
	Granted(link string) (granted, known bool)
	// Changed receives a value after a grant has changed, and when the grants become known.
	Changed() <-chan struct{}
}

// reversePath returns the wanted rp_filter of an attached pod's link. A new agent keeps the value that it finds until it
// has read the grants, so that its start drops no packet.
func (s *Server) reversePath(link string) veth.ReversePath {
	if s.SourceGrants == nil {
		return veth.StrictReversePath
	}
	switch granted, known := s.SourceGrants.Granted(link); {
	case granted:
		return veth.NoReversePath
	case known:
		return veth.StrictReversePath
	}
	return veth.KeepReversePath
}

// grantsChanged returns a channel that receives a value after a grant has changed, or nil.
func (s *Server) grantsChanged() <-chan struct{} {
	if s.SourceGrants == nil {
		return nil
	}
	return s.SourceGrants.Changed()
}

// applyGrant switches rp_filter off for a pod with a grant, before its first packet.
func (s *Server) applyGrant(spec veth.Spec) error {
	spec.ReversePath = s.reversePath(spec.HostName)
	if spec.ReversePath != veth.NoReversePath {
		return nil
	}
	_, err := s.wirer.Mend(spec)
	return err
}
