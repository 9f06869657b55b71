package model

import (
	"net/netip"
	"time"
)

// AnnotationPersistentAddresses is an annotation of a pod template. "true" makes the addresses of a StatefulSet's pods
// persistent. "false" gives a virtual machine's pods ordinary addresses.
const AnnotationPersistentAddresses = "causeway-net.github.io/persistent-addresses"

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

// Preference ranks this node's route to a migrating virtual machine against the other node's.
type Preference string

// The preferences.
const (
	PreferenceDemoted  Preference = "demoted"
	PreferenceNormal   Preference = "normal"
	PreferenceElevated Preference = "elevated"
)
