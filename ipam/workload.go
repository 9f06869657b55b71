package ipam

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// Attributes of a persistent address's holder, besides node, namespace, pod and timestamp. Those of machines are
// Calico's.
const (
	AttrVMIName        = "vmi-name"
	AttrVMIUID         = "vmi-uid"
	AttrVMUID          = "vm-uid"
	AttrMigrationUID   = "vmim-uid"
	AttrStatefulSet    = "statefulset"
	AttrStatefulSetUID = "statefulset-uid"
	AttrContainer      = "container" // the sandbox; Calico writes neither this nor AttrInterface
)

// AttrClaim marks a stash entry that is about to get a persistent handle. Its value is that handle.
const AttrClaim = "claim"

const attrRetired = "retired"

const (
	machineInfix     = ".vmi."
	replicaInfix     = ".sts."
	hashedPrefix     = "_"
	maxMachineHandle = 128
)

// Workload is a virtual machine or a StatefulSet's replica on one network. It has one persistent address per family.
type Workload struct {
	Network   string
	Kind      string // model.KindVirtualMachine or model.KindStatefulSet
	Namespace string
	Name      string // of the machine, or of the replica's pod
}

// WorkloadOf returns the workload of an endpoint that has an Owner.
func WorkloadOf(ep model.Endpoint) Workload {
	w := Workload{Network: ep.Network, Kind: ep.Owner.Kind, Namespace: ep.Namespace, Name: ep.Owner.Name}
	if w.Kind == model.KindStatefulSet {
		w.Name = ep.Pod
	}
	return w
}

// Handle returns the handle of the workload's addresses. A machine's long name is hashed, as in Calico.
func (w Workload) Handle() string {
	name := w.Namespace + "." + w.Name
	if w.Kind == model.KindStatefulSet {
		return w.Network + replicaInfix + name
	}
	prefix := w.Network + machineInfix
	if len(prefix)+len(name) <= maxMachineHandle {
		return prefix + name
	}
	sum := sha256.Sum256([]byte(name))
	hashed := prefix + hashedPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
	return hashed[:min(len(hashed), maxMachineHandle)]
}

// String returns a text such as "VirtualMachine prod/db" or "StatefulSet replica prod/web-0".
func (w Workload) String() string {
	switch {
	case w.Name == "":
		return w.Kind + " with a hashed name"
	case w.Kind == model.KindStatefulSet:
		return w.Kind + " replica " + w.Namespace + "/" + w.Name
	}
	return w.Kind + " " + w.Namespace + "/" + w.Name
}

// parseHandle reverses Handle. The first infix counts, because only the name may contain another one. A hashed handle
// has no Namespace and Name.
func parseHandle(handle string) (Workload, bool) {
	network, rest, found := strings.Cut(handle, machineInfix)
	w := Workload{Network: network, Kind: model.KindVirtualMachine}
	if before, after, ok := strings.Cut(handle, replicaInfix); ok && len(before) < len(network) {
		w, rest, found = Workload{Network: before, Kind: model.KindStatefulSet}, after, true
	}
	if w.Kind == model.KindVirtualMachine && strings.HasPrefix(rest, hashedPrefix) {
		return w, true
	}
	w.Namespace, w.Name, _ = strings.Cut(rest, ".")
	return w, found && w.Name != ""
}

// Workload returns the owner of a persistent address, and false for any other slot. Namespace and Name are empty only
// for a vacant slot with a hashed handle that Calico wrote.
func (s Slot) Workload() (Workload, bool) {
	w, ok := parseHandle(s.Handle)
	attrs := s.Attrs
	if len(attrs) == 0 {
		attrs = s.Alternate
	}
	// An ordinary handle has an infix if the name of its network or node has one.
	if !ok || len(attrs) > 0 && attrs[AttrVMIName] == "" && attrs[AttrStatefulSet] == "" {
		return Workload{}, false
	}
	named := Workload{w.Network, w.Kind, attrs[AttrNamespace], attrs[AttrVMIName]}
	if w.Name == "" && named.Handle() == s.Handle {
		return named, true
	}
	return w, true
}

// Persistent reports whether the address outlives its pods.
func (s Slot) Persistent() bool {
	_, ok := s.Workload()
	return ok
}

// Vacant reports whether the address is persistent and no pod holds it.
func (s Slot) Vacant() bool {
	return s.Attrs[AttrNode] == "" && s.Alternate[AttrNode] == "" && s.Persistent()
}

// Retired reports whether a vacant address is to be freed at once, because its workload has requested another one.
func (s Slot) Retired() bool { return s.Attrs[attrRetired] != "" && s.Vacant() }

// IndexedHandle returns the persistent handle that the slot has or claims, or "". Query.Handle selects by it.
func (s Slot) IndexedHandle() string {
	if s.Persistent() {
		return s.Handle
	}
	return s.Attrs[AttrClaim]
}

// HolderOn returns the attributes of the active or alternate holder on a node, or nil.
func (s Slot) HolderOn(node string) map[string]string {
	switch node {
	case s.Attrs[AttrNode]:
		return s.Attrs
	case s.Alternate[AttrNode]:
		return s.Alternate
	}
	return nil
}

// WithoutHolder returns a persistent slot without its holders on a node. An alternate holder is not promoted. A vacant
// slot has no attributes, except for the namespace and name of a machine whose handle is hashed.
func (s Slot) WithoutHolder(node string) Slot {
	w, _ := s.Workload()
	if s.Attrs[AttrNode] == node {
		s.Attrs = nil
	}
	if s.Alternate[AttrNode] == node {
		s.Alternate = nil
	}
	if parsed, _ := parseHandle(s.Handle); parsed.Name != w.Name && s.Vacant() {
		s.Attrs = map[string]string{AttrNamespace: w.Namespace, AttrVMIName: w.Name}
	}
	return s
}

// OwnerOf returns the owner that a holder's attributes name, or the zero value.
func OwnerOf(attrs map[string]string) model.AddressOwner {
	if name := attrs[AttrStatefulSet]; name != "" {
		return model.AddressOwner{Kind: model.KindStatefulSet, Name: name, UID: attrs[AttrStatefulSetUID]}
	}
	if attrs[AttrVMIName] == "" {
		return model.AddressOwner{}
	}
	return model.AddressOwner{
		Kind: model.KindVirtualMachine, Name: attrs[AttrVMIName], UID: attrs[AttrVMIUID],
		MachineUID: attrs[AttrVMUID], MigrationUID: attrs[AttrMigrationUID],
	}
}

// Release frees slot i. The cooldown starts at the given time.
func (b *Block) Release(i int, at time.Time) { b.release(i, at) }
