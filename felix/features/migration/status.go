package migration

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// sessionTimeout is how long the two agents may take to connect before that is a warning.
const sessionTimeout = 3 * time.Second

// String returns the value of status.Migration.Route.
func (r Route) String() string {
	if r.Standby || r.Withdrawn {
		return "none"
	}
	return string(cmp.Or(r.Preference, model.PreferenceNormal))
}

// Status returns the pods that take part in a migration, sorted.
func (m *Migrations) Status() (out []status.Migration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, vm := range m.machines {
		if vm.route == (Route{}) {
			continue
		}
		connections, _ := m.cfg.Transfers.Status(key) // Faults has the error
		out = append(out, status.Migration{
			Namespace: vm.ep.Namespace, Machine: vm.ep.Owner.Name, Pod: vm.ep.Pod, Addresses: vm.ep.Addresses,
			Route: vm.route.String(), Location: string(vm.location()), OtherNode: vm.peer.Node, Connections: connections,
		})
	}
	slices.SortFunc(out, func(a, b status.Migration) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod))
	})
	return out
}

// AddStatus implements features.Reporter.
func (m *Migrations) AddStatus(st *status.Status, _ bool) { st.Migrations = m.Status() }

// Faults returns the faults that endanger a migration, sorted.
func (m *Migrations) Faults() (out fault.List) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, vm := range m.machines {
		errs := []error{vm.placement.Err, m.transferErr(vm)}
		for _, j := range vm.jobs() {
			errs = append(errs, j.err)
		}
		name := vm.ep.Namespace + "/" + vm.ep.Owner.Name
		for _, text := range status.Messages(errs...) {
			out.Addf(faultEndangered, model.KindVirtualMachine+" "+name, "live migration of %s: %s", name, text)
		}
	}
	slices.SortFunc(out, func(a, b fault.Fault) int { return cmp.Compare(a.Message, b.Message) })
	return out
}

// transferErr returns why the connections of an unfinished migration are not copied.
func (m *Migrations) transferErr(vm *machine) error {
	at := vm.location()
	if !vm.hasPeer() || at != model.LocationLeaving && at != model.LocationArriving {
		return nil
	}
	if !vm.ends.peer.IsValid() {
		return fmt.Errorf("connections are not copied: the Node %s is missing, or has no address of this node's IP families", vm.peer.Node)
	}
	if time.Since(vm.transfer.started) < sessionTimeout {
		return nil
	}
	_, err := m.cfg.Transfers.Status(vm.ep.Key)
	return err
}

var faultEndangered = fault.Declare("migration-endangered", fault.Warning,
	"A migrating virtual machine may lose packets or connections.",
	"Follow the message, and allow the TCP port of migrations between the nodes.")
