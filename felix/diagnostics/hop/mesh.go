package hop

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// sidecar returns the mesh whose injector has labelled the pod, or "".
func (p *packet) sidecar(pod *policy.Endpoint) string {
	switch {
	case pod == nil || p.cfg.Label == nil:
	case p.cfg.Label(pod.ID, "security.istio.io/tlsMode") == "istio":
		return "Istio"
	case p.cfg.Label(pod.ID, "linkerd.io/control-plane-ns") != "":
		return "Linkerd"
	}
	return ""
}

// hasNAT reports whether a pod's network namespace can be entered and has NAT rules.
func (p *packet) hasNAT(pod *policy.Endpoint) (nat bool) {
	return pod != nil && p.enterPod(pod, func() error { nat = firewall.HasNAT(); return nil }) == nil && nat
}

// mesh records which ends of a TCP connection are local pods of a service mesh. Their proxies run in the pods' network
// namespaces, so the node sees the pods' addresses.
func (p *packet) mesh(context.Context) error {
	if p.isReply() || p.q.Protocol != model.ProtocolTCP {
		return nil
	}
	p.Ambient.From = p.from != nil && firewall.InAmbientMesh(p.q.From)
	p.Ambient.ToPool = p.Ambient.From && p.inAnyPool(p.q.To)
	p.Ambient.To = p.to != nil && firewall.InAmbientMesh(p.q.To)
	p.Ambient.FromSidecar = p.sidecar(p.from) == "Istio"
	p.Ambient.ToSidecar = p.sidecar(p.to) == "Istio" && slices.Contains(strings.Split(p.cfg.Label(p.to.ID, "networking.istio.io/tunnel"), ","), "http")
	const (
		unchecked = "the routing, mTLS and authorization of %s, whose %s handles the connection in %s"
		redirects = "the NAT rules in %s, which may pass the connection to a proxy"
	)
	switch {
	case p.sidecar(p.from) != "":
		p.Mesh = fmt.Sprintf(unchecked, p.sidecar(p.from), "sidecar", p.from.ID)
	case p.Ambient.From:
		p.Mesh = fmt.Sprintf(unchecked, "Istio", "ztunnel", p.from.ID)
	case p.sidecar(p.to) != "":
		p.Mesh = fmt.Sprintf(unchecked, p.sidecar(p.to), "sidecar", p.to.ID)
	case p.Ambient.To && p.In == "":
		p.Pass("mesh", "Istio translates the source after policy, by default to %s, and the packet bypasses ztunnel",
			map[bool]string{true: "169.254.7.127", false: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff"}[p.q.To.Is4()])
	case p.Ambient.To:
		p.Mesh = fmt.Sprintf(unchecked, "Istio", "ztunnel", p.to.ID)
	case p.hasNAT(p.from):
		p.Mesh = fmt.Sprintf(redirects, p.from.ID)
	case p.hasNAT(p.to):
		p.Mesh = fmt.Sprintf(redirects, p.to.ID)
	}
	return nil
}
