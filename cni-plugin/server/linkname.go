package server

import (
	"slices"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/model"
)

// The usual name of a pod's link has 44 bits of a hash of the pod's name. A user can therefore compute a pod name that
// has the link name of another namespace's pod. The pod that is attached first keeps that name, and with it its routes
// and rules. The other pod gets a spare name.

// spareHostName depends on the container ID, which users can neither choose nor predict.
func (r *request) spareHostName() string {
	return veth.HostName(r.key, r.args.namespace, r.args.pod+"/"+r.ContainerID)
}

// nameTaken reports whether another pod, or another interface of this pod, has the usual name of the request's link.
// An earlier sandbox of the same pod does not count: ADD replaces its link.
func (s *Server) nameTaken(r *request) bool {
	if r.args.pod == "" {
		return false
	}
	name := r.hostName()
	return slices.ContainsFunc(s.IPAM.Endpoints(), func(ep model.Endpoint) bool {
		if ep.HostInterface != name || ep.Pod == "" || ep.Key == r.key {
			return false
		}
		return ep.Namespace != r.args.namespace || ep.Pod != r.args.pod || ep.Key.IfName != r.IfName
	})
}

// chooseHostName returns the name of the link for an ADD. before is the attachment's record, if it has one. The caller
// holds the lock of the usual name in s.linkNames until the result is recorded.
func (s *Server) chooseHostName(r *request, before model.Endpoint) string {
	spare := r.spareHostName()
	switch {
	case r.args.pod != "" && before.HostInterface == spare:
		return spare // a repeated ADD keeps the link
	case s.nameTaken(r):
		s.Log.Warn("another pod has the pod's link name; using a spare name", "pod", r.pod(), "taken", r.hostName(), "link", spare)
		return spare
	}
	return r.hostName()
}

// hostNamesToRemove returns the names that the link of a DEL may have. ep is the attachment's record, if it has one.
func (s *Server) hostNamesToRemove(r *request, ep model.Endpoint) (names []string) {
	if !s.nameTaken(r) { // a link from Calico has no owner mark that would protect it
		names = append(names, r.hostName())
	}
	switch {
	case ep.HostInterface != "":
		names = append(names, ep.HostInterface)
	case r.args.pod != "": // the ADD may have ended before it recorded the name
		names = append(names, r.spareHostName())
	}
	return slices.Compact(names)
}
