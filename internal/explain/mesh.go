package explain

import (
	"context"
	"slices"
)

// hbonePort is the TCP port at which ztunnel receives the connections of other pods in Istio's ambient mesh.
const hbonePort = 15008

const placeMesh = "mesh"

// throughAmbientMesh returns the trip that replaces a plain one between two pods of Istio's ambient mesh. The client's
// ztunnel selects a Service's backend itself, and connects from the client's address to hbonePort of that pod.
func throughAmbientMesh(ctx context.Context, f Fabric, s start, plain Trip) Trip {
	q := HopRequest{Packet: plain.Request.Packet}
	if s.first == nil || !s.first.Ambient.From || q.Port == hbonePort || q.To == s.to && !s.first.Ambient.ToPool {
		return plain
	}
	q.Port = hbonePort
	var last *Hop
	if to, err := f.Find(ctx, q.To.String()); err == nil && to.Node != "" {
		last, _ = f.Hop(ctx, to.Node, q) // on failure the destination's membership is unknown
	}
	if last != nil && !last.Ambient.To {
		return plain
	}
	tunnelled, h := newWalk(f).trip(ctx, s.node, q), &Hop{Node: s.node}
	switch {
	case last != nil:
		h.Mesh = "whether a server listens behind ztunnel, and waypoints"
		h.Note(placeMesh, "", "both pods are in Istio's ambient mesh, so the connection goes to TCP port %d, and policy sees that port instead of %d", hbonePort, plain.Request.Port)
	case tunnelled.Verdict() == Stops && plain.Verdict() == Stops:
		return plain
	default:
		if tunnelled.Verdict() == Stops {
			tunnelled = plain
		}
		h.Warn(placeMesh, "run kubectl causeway explain", "the client is in Istio's ambient mesh; if %s is too, the connection goes to TCP port %d", q.To, hbonePort)
	}
	request := tunnelled.Request
	request.Legs, request.Verdict = slices.Insert(request.Legs, 0, Leg{Hop: h}), worst(request.Verdict, h.Verdict())
	return tunnelled
}
