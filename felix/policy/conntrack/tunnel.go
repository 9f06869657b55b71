package conntrack

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// SetEncapsulation sets the tunnels between nodes, whose outer packets pass host endpoints (frame.Frame.Encapsulated).
func (j *Judge) SetEncapsulation(v4, v6 model.EncapGuard) Concern {
	j.mu.Lock()
	defer j.mu.Unlock()
	samePeers := slices.Equal(j.tunnels[0].Sources, v4.Sources) && slices.Equal(j.tunnels[1].Sources, v6.Sources)
	j.tunnels = [2]model.EncapGuard{v4, v6}
	if samePeers || !j.hosts {
		return Concern{}
	}
	j.generation++
	return Concern{All: true}
}

// encapsulates reports whether a packet to this host, or from it to a peer, has the protocol and port of a tunnel. A
// flow has no VNI, so one of another VXLAN on the same port is not cut either.
func (j *Judge) encapsulates(p *trace.Packet) bool {
	if p.In != "" && p.Out != "" || strings.HasPrefix(p.In, trace.WorkloadPrefix) || strings.HasPrefix(p.Out, trace.WorkloadPrefix) {
		return false
	}
	t := &j.tunnels[0]
	if p.Dst.Is6() {
		t = &j.tunnels[1]
	}
	tunnel := t.IPIP && p.Protocol == unix.IPPROTO_IPIP || t.VXLANPort != 0 && p.Protocol == model.ProtocolUDP && p.DstPort == t.VXLANPort
	return tunnel && (p.Out == "" || t.IsPeer(p.Dst))
}
