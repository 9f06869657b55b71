package supervisor

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// launcher describes a virtual machine's pod that holds a persistent address. The handle names no container.
type launcher struct {
	Owner       model.AddressOwner
	Network     string
	ContainerID string // empty if Calico has written the holder
	Alternate   bool   // the pod is the alternate holder
	Shared      bool   // the address has two holders
}

// launcherOf returns the holder of a persistent address on a node, or nil.
func launcherOf(s ipam.Slot, node string) *launcher {
	workload, persistent := s.Workload()
	holder := s.HolderOn(node)
	if !persistent || holder == nil {
		return nil
	}
	return &launcher{
		Owner:       ipam.OwnerOf(holder),
		Network:     workload.Network,
		ContainerID: holder[ipam.AttrContainer],
		Alternate:   s.Attrs[ipam.AttrNode] != node,
		Shared:      s.Attrs[ipam.AttrNode] != "" && s.Alternate[ipam.AttrNode] != "",
	}
}

// describe completes an endpoint that has its addresses. It returns false if the sandbox is unknown. p may be nil.
func (vm *launcher) describe(ep *model.Endpoint, l link, p *pod) bool {
	ep.Owner = vm.Owner
	ep.Network = vm.Network
	ep.Key.ContainerID = vm.ContainerID
	if vm.ContainerID == "" && p != nil {
		ep.Key.ContainerID = p.ContainerID
	}
	// If Felix has missed the exchange of the holders, the machine runs in an alternate holder with all its routes.
	routed := len(l.addresses) >= len(ep.Addresses)
	ep.Standby = vm.Alternate && (vm.Shared || !routed)
	return ep.Key.ContainerID != ""
}

// dropAmbiguousLaunchers removes each machine's endpoint whose sandbox another endpoint has too. The id comes from an
// annotation that the pod's owner can edit, and in the journal one endpoint would replace the other.
func (m *matching) dropAmbiguousLaunchers() {
	users := map[model.AttachmentKey]int{}
	for _, ep := range slices.Concat(m.Endpoints, m.Deleted) {
		users[ep.Key]++
	}
	ambiguous := func(ep model.Endpoint) bool {
		if ep.Owner.Kind == "" || users[ep.Key] == 1 {
			return false
		}
		m.problemf("the annotation %s of pod %s/%s names the sandbox of another pod; restart its machine", containerIDAnnotation, ep.Namespace, ep.Pod)
		return true
	}
	m.Endpoints = slices.DeleteFunc(m.Endpoints, ambiguous)
	m.Deleted = slices.DeleteFunc(m.Deleted, ambiguous)
}
