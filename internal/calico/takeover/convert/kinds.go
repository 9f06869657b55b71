// Package convert turns the objects that Calico stores under crd.projectcalico.org/v1 into objects of
// projectcalico.org/v3. It is pure: it reads no cluster and no file.
package convert

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// Stored is the API group and version under which Calico stores its objects in Kubernetes.
var Stored = schema.GroupVersion{Group: "crd.projectcalico.org", Version: "v1"}

// Kind has the names of one kind in both API groups.
type Kind struct {
	Kind, Resource             string // in projectcalico.org/v3
	CalicoKind, CalicoResource string // in crd.projectcalico.org/v1
	Namespaced                 bool
	// Optional is set if a working Calico may lack the CRD.
	Optional bool
}

// Kinds lists the kinds that Calico stores. A kind precedes the kinds that refer to it.
var Kinds = []Kind{
	sameName(v3.KindClusterInformation, "clusterinformations"),
	sameName(v3.KindFelixConfiguration, "felixconfigurations"),
	sameName(v3.KindKubeControllersConfiguration, "kubecontrollersconfigurations"),
	{Kind: v3.KindIPAMConfiguration, Resource: "ipamconfigurations", CalicoKind: "IPAMConfig", CalicoResource: "ipamconfigs"},
	sameName(v3.KindIPPool, "ippools"),
	sameName(v3.KindIPReservation, "ipreservations").optional(),
	sameName(v3.KindIPAMBlock, "ipamblocks"),
	sameName(v3.KindBlockAffinity, "blockaffinities"),
	sameName(v3.KindIPAMHandle, "ipamhandles"),
	sameName(v3.KindBGPFilter, "bgpfilters").optional(),
	sameName(v3.KindBGPConfiguration, "bgpconfigurations"),
	sameName(v3.KindBGPPeer, "bgppeers"),
	sameName(v3.KindTier, "tiers").optional(),
	sameName(v3.KindGlobalNetworkSet, "globalnetworksets"),
	sameName(v3.KindNetworkSet, "networksets").namespaced(),
	sameName(v3.KindGlobalNetworkPolicy, "globalnetworkpolicies"),
	sameName(v3.KindNetworkPolicy, "networkpolicies").namespaced(),
	sameName(v3.KindStagedGlobalNetworkPolicy, "stagedglobalnetworkpolicies").optional(),
	sameName(v3.KindStagedNetworkPolicy, "stagednetworkpolicies").namespaced().optional(),
	sameName(v3.KindStagedKubernetesNetworkPolicy, "stagedkubernetesnetworkpolicies").namespaced().optional(),
	sameName(v3.KindHostEndpoint, "hostendpoints"),
	sameName(v3.KindCalicoNodeStatus, "caliconodestatuses").optional(),
}

// EgressPolicy is stored only by Calico Enterprise. It can be exported, but is not in Kinds, because Calico Enterprise
// cannot be taken over.
var EgressPolicy = sameName(v3.KindEgressGatewayPolicy, "egressgatewaypolicies").optional()

func sameName(kind, resource string) Kind {
	return Kind{Kind: kind, Resource: resource, CalicoKind: kind, CalicoResource: resource}
}

func (k Kind) namespaced() Kind {
	k.Namespaced = true
	return k
}

func (k Kind) optional() Kind {
	k.Optional = true
	return k
}

// storedKind returns the Kind with this CalicoKind.
func storedKind(name string) (Kind, bool) {
	if name == EgressPolicy.CalicoKind {
		return EgressPolicy, true
	}
	i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.CalicoKind == name })
	if i < 0 {
		return Kind{}, false
	}
	return Kinds[i], true
}
