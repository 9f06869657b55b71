package watch

import (
	"cmp"
	"errors"
	"slices"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// PolicySink receives policy inputs one at a time. felix/policy.Engine implements it.
type PolicySink interface {
	// Set adds or replaces an input. If it returns an error, the previous version remains applied.
	Set(model.PolicyInput) error
	Remove(key model.Object)
}

// PolicyUpdate is a batch of changes. It is immutable.
type PolicyUpdate struct {
	changes []policyChange
	// Pending lists the required watches that have not synced yet, sorted. While it is not empty, an unknown object may
	// still exist, so its absence must not remove a rule or allow traffic (I2, I4).
	Pending []string
	// Recalled is true if the update comes from the previous agent's disk cache, because the datastore is unreachable.
	Recalled bool
	// Behind is true after watches were interrupted. Policies may then be older than pods.
	Behind bool
}

// policyChange sets or removes one policy input.
type policyChange struct {
	key   model.Object
	value model.PolicyInput // nil removes the input
}

// Len returns the number of changes.
func (u *PolicyUpdate) Len() int { return len(u.changes) }

// Apply applies all changes to a sink and returns the joined errors.
func (u *PolicyUpdate) Apply(to PolicySink) error {
	var errs []error
	for _, c := range u.changes {
		if c.value == nil {
			to.Remove(c.key)
		} else if err := to.Set(c.value); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// changeSet batches changes. It keeps only the last change of each key; nil is a removal.
type changeSet map[model.Object]model.PolicyInput

func (s changeSet) set(t model.PolicyInput) { s[t.Key()] = t }
func (s changeSet) remove(key model.Object) { s[key] = nil }

// order ranks the kinds within an update, so that an object precedes the objects that refer to it. Policies come last.
var order = map[string]int{
	v3.KindFelixConfiguration: 1, v3.KindTier: 2, kindNamespace: 3, kindServiceAccount: 4, KindNode: 5,
	v3.KindNetworkSet: 6, v3.KindGlobalNetworkSet: 6, KindService: 7, kindPod: 8, v3.KindHostEndpoint: 8,
}

// take returns the changes, sorted by the rank of their kind.
func (s changeSet) take() []policyChange {
	last := len(order)
	byOrder := make([][]policyChange, last+1)
	for k, v := range s {
		i := cmp.Or(order[k.Kind], last)
		byOrder[i] = append(byOrder[i], policyChange{k, v})
	}
	return slices.Concat(byOrder...)
}
