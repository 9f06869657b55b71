package firewall

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// InAmbientMesh reports whether a local pod is in Istio's ambient mesh. istio-cni keeps the addresses of these pods in an
// ipset, or with its nftables backend in a set of the same name, to translate the source of the kubelet's probes.
func InAmbientMesh(pod netip.Addr) bool {
	set := map[bool]string{true: "istio-inpod-probes-v4", false: "istio-inpod-probes-v6"}[pod.Is4()]
	if inIPSet(set, &trace.Packet{Dst: pod}, []string{"dst"}) == yes {
		return true
	}
	var e *nft.Element
	err := nft.With(func(conn *nft.Conn) (err error) {
		e, err = conn.Lookup(nft.Table{Family: nft.INet, Name: "istio-ambient-nat"}, set, pod.AsSlice())
		return err
	})
	return err == nil && e != nil
}

// IsClusterIP reports whether the destination of p, for which t was evaluated, is a cluster IP. Istio's proxies select a
// backend only for these addresses.
func (t *Translation) IsClusterIP(p trace.Packet) bool {
	if t.IPVS {
		set := map[bool]string{true: "KUBE-CLUSTER-IP", false: "KUBE-6-CLUSTER-IP"}[p.Dst.Is4()]
		return inIPSet(set, &p, []string{"dst", "dst"}) != no
	}
	return t.Service && !t.external
}
