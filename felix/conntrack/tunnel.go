package conntrack

import (
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// SetEncapsulation sets the tunnels between nodes, whose outer packets pass host endpoints (frame.Frame.Encapsulated).
func (j *Judge) SetEncapsulation(v4, v6 model.EncapGuard) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tunnels = [2]model.EncapGuard{v4, v6}
}

// encapsulates reports whether a flow between this host and another one has the protocol and port of a tunnel. in and
// out are its interfaces. A flow has no VNI, so one of another VXLAN on the same port is not cut either.
func (j *Judge) encapsulates(f *Flow, in, out string) bool {
	if in != "" && out != "" || strings.HasPrefix(in, trace.WorkloadPrefix) || strings.HasPrefix(out, trace.WorkloadPrefix) {
		return false
	}
	t := &j.tunnels[0]
	if f.Destination.Addr().Is6() {
		t = &j.tunnels[1]
	}
	return t.IPIP && f.Protocol == unix.IPPROTO_IPIP || t.VXLANPort != 0 && f.Protocol == model.ProtocolUDP && f.Destination.Port() == t.VXLANPort
}
