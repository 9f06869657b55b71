package explain

import (
	"context"
	"slices"
)

// hbonePort is the TCP port at which ztunnel receives the connections of other pods in Istio's ambient mesh.
const hbonePort = 15008

const placeMesh = "mesh"

// behindProxy is Hop.Mesh for a connection that ends at Istio's proxy.
const behindProxy = "whether a server listens behind Istio's proxy, and waypoints"

// proxySelectsBackend reports whether the hop is from a pod of Istio to a cluster IP. The proxies pass connections to
// node ports, host ports, external IPs and LoadBalancer addresses through.
func (h *Hop) proxySelectsBackend() bool {
	return (h.Ambient.From || h.Ambient.FromSidecar) && len(h.Backends) > 0 && !h.Ambient.ToExternal
}

// mayTunnel reports whether the client's proxy uses hbonePort if the server does. ztunnel also recognizes the addresses
// of pods, but a sidecar does not.
func (h *Hop) mayTunnel(translated bool) bool {
	return h.proxySelectsBackend() || h.Ambient.From && h.Ambient.ToPool && !translated
}

// throughAmbientMesh returns the trip that replaces a plain one between two pods of Istio, of which at least one is
// ambient. The client's proxy selects a Service's backend itself, and connects from the client's address to hbonePort
// of that pod.
func throughAmbientMesh(ctx context.Context, f Fabric, s start, plain Trip) Trip {
	q := HopRequest{Packet: plain.Request.Packet}
	if s.first != nil && s.first.proxySelectsBackend() && q.To == q.From {
		return withinPod(s.node, q.Packet)
	}
	if s.first == nil || q.Port == hbonePort || !s.first.mayTunnel(q.To != s.to) {
		return plain
	}
	ambientClient := s.first.Ambient.From
	q.Port = hbonePort
	var last *Hop
	if to, err := f.Find(ctx, q.To.String()); err == nil && to.Node != "" {
		last, _ = f.Hop(ctx, to.Node, q) // on failure the destination's membership is unknown
	}
	if last != nil && !last.Ambient.To && (!ambientClient || !last.Ambient.ToSidecar) {
		return plain
	}
	tunnelled, h := newWalk(f).trip(ctx, s.node, q), &Hop{Node: s.node}
	switch {
	case last != nil:
		why := "both pods are in Istio's ambient mesh"
		if !ambientClient || !last.Ambient.To {
			why = "one pod is in Istio's ambient mesh and the other has its sidecar"
		}
		h.Mesh = behindProxy
		h.Note(placeMesh, "", "%s, so the connection goes to TCP port %d, and policy sees that port instead of %d", why, hbonePort, plain.Request.Port)
	case !ambientClient && plain.Verdict() != Stops: // most meshes of sidecars have no ambient pod
		return plain
	case tunnelled.Verdict() == Stops && plain.Verdict() == Stops:
		return plain
	default:
		if tunnelled.Verdict() == Stops {
			tunnelled = plain
		}
		h.Warn(placeMesh, "run kubectl causeway explain", "the client is in Istio's mesh; if %s is an ambient pod, the connection goes to TCP port %d", q.To, hbonePort)
	}
	request := tunnelled.Request
	request.Legs, request.Verdict = slices.Insert(request.Legs, 0, Leg{Hop: h}), worst(request.Verdict, h.Verdict())
	return tunnelled
}

// withinPod returns the trip of a connection for which the client's proxy selects its own pod as the backend.
func withinPod(node string, p Packet) Trip {
	h := &Hop{Node: node, Mesh: behindProxy}
	h.Note(placeMesh, "", "the backend is the client itself, so Istio's proxy connects inside the pod, and policy does not apply")
	return Trip{Request: &Path{Packet: p, Verdict: Passes, Legs: []Leg{{Hop: h}}}}
}
