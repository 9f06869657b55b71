package mirror

import (
	"maps"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// change is the write that makes one BlockAffinity or IPAMHandle match the blocks.
type change struct {
	kind, name string
	old        *metav1.ObjectMeta // nil: create the object
	spec       any                // *affinitySpec or *handleSpec; nil: delete the object
	nodes      []string           // whose object it is; empty for a handle without addresses
	// transient is set if Calico's own operations pass through the object's present state. Calico writes an affinity
	// or a handle before it adds to the block, and removes from the block first.
	transient bool
}

func anyDamaged(blocks []*block) bool {
	return slices.ContainsFunc(blocks, func(b *block) bool { return b.damaged })
}

// diffAffinity returns the change for the BlockAffinity with the given name, or nil. have is nil if the object does not
// exist. blocks must include the block whose affinity has that name, and the block that have refers to.
func diffAffinity(name string, have *affinity, blocks []*block) *change {
	c := &change{kind: kindAffinity, name: name}
	if have != nil {
		s := have.spec
		if have.damaged || anyDamaged(blocks) || s.Type != "" && s.Type != hostType {
			return nil
		}
		deleted, _ := strconv.ParseBool(s.Deleted) // an empty string is false
		c.old, c.nodes = &have.ObjectMeta, []string{s.Node}
		c.transient = deleted || s.State != v3.StateConfirmed && s.State != ""
		if !c.transient && slices.ContainsFunc(blocks, func(b *block) bool { return b.owner == s.Node && b.Name == blockName(s.CIDR) }) {
			return nil
		}
	}
	i := slices.IndexFunc(blocks, func(b *block) bool { return b.affinityName() == name })
	switch {
	case i < 0 && have == nil, i >= 0 && blocks[i].ownerType != hostType:
		return nil
	case i >= 0:
		c.nodes = []string{blocks[i].owner}
		c.spec = &affinitySpec{Node: blocks[i].owner, CIDR: blocks[i].cidr.String(), State: v3.StateConfirmed, Deleted: "false"}
	}
	return c
}

// diffHandle returns the change for the IPAMHandle with the given name, or nil. have is nil if the object does not
// exist. blocks must include those with addresses of the handle, and those that have refers to.
func diffHandle(name string, have *handle, blocks []*block) *change {
	c := &change{kind: kindHandle, name: name}
	want := &handleSpec{Blocks: map[string]int{}}
	for _, b := range blocks {
		h, ok := b.holders[name]
		if !ok {
			continue
		}
		if h.node == "" && !h.persistent {
			return nil // of a LoadBalancer Service, or assigned by hand
		}
		want.ID, want.Blocks[b.cidr.String()] = h.id, h.addresses
		c.nodes, c.spec = append(c.nodes, h.node), want
	}
	if have == nil {
		if c.spec == nil {
			return nil
		}
		return c
	}
	if have.damaged || anyDamaged(blocks) || c.spec != nil && !have.spec.Deleted && maps.Equal(have.spec.Blocks, want.Blocks) {
		return nil
	}
	c.old, c.transient = &have.ObjectMeta, have.spec.Deleted || c.spec == nil
	for cidr, n := range have.spec.Blocks {
		c.transient = c.transient || n > want.Blocks[cidr]
	}
	return c
}
