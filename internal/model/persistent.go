package model

import (
	"net/netip"
	"time"
)

// AnnotationPersistentAddresses is an annotation of a pod template. "true" makes the addresses of a StatefulSet's pods
// persistent. "false" gives a virtual machine's pods ordinary addresses.
const AnnotationPersistentAddresses = "causeway-net.github.io/persistent-addresses"

// Annotations of an IPPool.
const (
	// AnnotationMaxVacant is the number of the pool's addresses that one namespace may keep for workloads without a pod.
	AnnotationMaxVacant = "causeway-net.github.io/max-vacant-addresses"
	// AnnotationExternalHostRoutes is "true" if another program distributes the nodes' routes to single pods.
	AnnotationExternalHostRoutes = "causeway-net.github.io/external-host-routes"
)

// VacantLimit returns the value of AnnotationMaxVacant. The default is a quarter of the pool, and at most 1,024.
func (p *Pool) VacantLimit() int {
	if p.MaxVacant != nil {
		return *p.MaxVacant
	}
	hostBits := p.CIDR.Addr().BitLen() - p.CIDR.Bits()
	return 1 << min(max(hostBits-2, 0), 10)
}

// Persistence is the verified part of a pod's request for persistent addresses. The zero value is that of an ordinary pod.
type Persistence struct {
	// Owner requests that workload's persistent addresses.
	Owner AddressOwner
	// MigrationTarget is set if the pod is the target of an unfinished migration of Owner.
	MigrationTarget bool
	// PrivateGuest is set if the guest does not depend on the pod's addresses, as with the masquerade binding.
	PrivateGuest bool
	// Required is set if the annotation requests the addresses. The pod then waits for their holder without a limit.
	Required bool
	// NoGuest is set for a machine's pod in which the guest will never run. It has no Owner.
	NoGuest bool
	// Declined is the reason why a pod that requests persistent addresses has no Owner.
	Declined string
}

// The kinds of an AddressOwner.
const (
	KindVirtualMachine = "VirtualMachine" // also a VirtualMachineInstance without a VirtualMachine
	KindStatefulSet    = "StatefulSet"
)

// AddressOwner is the verified workload whose addresses outlive its pods. It is in the pod's namespace. The zero value
// means that the addresses end with the pod.
type AddressOwner struct {
	Kind string `json:"kind"`
	// Name is that of the VirtualMachineInstance or StatefulSet. The pod's name identifies a StatefulSet's replica.
	Name string `json:"name"`
	// UID is that of the VirtualMachineInstance or StatefulSet.
	UID string `json:"uid,omitempty"`
	// MachineUID is the UID of the VirtualMachine that owns the instance, if any.
	MachineUID string `json:"machineUID,omitempty"`
	// MigrationUID is the UID of the VirtualMachineInstanceMigration for which the pod was created, if any.
	MigrationUID string `json:"migrationUID,omitempty"`
}

// Ref returns KIND/NAME, or "" for the zero value.
func (o AddressOwner) Ref() string {
	if o.Kind == "" {
		return ""
	}
	return o.Kind + "/" + o.Name
}

// SharedAddress is a virtual machine's address with an alternate holder in its block. That is the target of a live
// migration before the switch, and the source after it.
type SharedAddress struct {
	Addr netip.Addr `json:"Addr"`
	// Active is the zero value if the active pod was removed first.
	Active    Holder `json:"Active,omitzero"`
	Alternate Holder `json:"Alternate"`
}

// Holder is a pod that has a persistent address on its link.
type Holder struct {
	Node         string `json:"Node"`
	Pod          string `json:"Pod"`
	MigrationUID string `json:"MigrationUID,omitempty"` // as in AddressOwner
}

// Location is where a virtual machine runs according to KubeVirt's objects, relative to one of its pods.
type Location string

// The locations.
const (
	LocationUnknown   Location = ""
	LocationHere      Location = "here"      // in the pod, and no migration runs
	LocationLeaving   Location = "leaving"   // the pod is the source of an unfinished migration
	LocationArriving  Location = "arriving"  // the pod is the target of an unfinished migration
	LocationElsewhere Location = "elsewhere" // the pod is the target of a failed migration, or the source of a successful one
)

// Placement is the result of watching a virtual machine for one of its pods.
type Placement struct {
	Location Location
	// Migrations are the UIDs of the machine's unfinished migrations.
	Migrations []string
	// Err is why KubeVirt's objects cannot be read now. The other fields then keep their last values.
	Err error
}

// LiveMigration holds the FelixConfiguration fields of live migration. Zero values mean the defaults.
type LiveMigration struct {
	Priority4   int            `json:"Priority4,omitempty"`   // ipv4ElevatedRoutePriority
	Priority6   int            `json:"Priority6,omitempty"`   // ipv6ElevatedRoutePriority
	Convergence *time.Duration `json:"Convergence,omitempty"` // liveMigrationRouteConvergenceTime
}

// The defaults of LiveMigration, as in Calico.
const (
	DefaultElevatedPriority = 512
	DefaultConvergenceTime  = 30 * time.Second
)

// ElevatedPriority returns the priority of the route to a machine that has just arrived.
func (m LiveMigration) ElevatedPriority(addr netip.Addr) int {
	priority := m.Priority4
	if addr.Is6() {
		priority = m.Priority6
	}
	if priority == 0 {
		return DefaultElevatedPriority
	}
	return priority
}

// ConvergenceTime returns how long that priority outlasts the migration.
func (m LiveMigration) ConvergenceTime() time.Duration {
	if m.Convergence == nil {
		return DefaultConvergenceTime
	}
	return *m.Convergence
}

// Preference ranks this node's host route to a persistent address against that of another node.
type Preference string

// The preferences, in ascending order.
const (
	PreferenceDemoted Preference = "demoted" // the source of a migration
	// PreferenceLow applies inside the node's own blocks. The route replaces a stale one in a router that is restarting.
	// It loses against the workload's next node, as the block does.
	PreferenceLow      Preference = "low"
	PreferenceNormal   Preference = "normal"
	PreferenceElevated Preference = "elevated" // the target of a migration
)
