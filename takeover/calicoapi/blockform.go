package calicoapi

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

// cooldownMinor is the first minor version of Calico 3 whose CRD keeps releasedAt.
const cooldownMinor = 33

// unknownHandle is the handle that ipam/manifest gives to an allocation without one.
const unknownHandle = "unknown"

// toStored converts a client's block in place to the form that Calico 3.minor stores. stored is the version that it
// replaces, or an empty object.
func toStored(o, stored *unstructured.Unstructured, minor int) error {
	cidr, typed, err := convert.BlockSpec(o)
	if err != nil {
		return err
	}
	o.SetAPIVersion(convert.Stored.String())
	o.SetAnnotations(stored.GetAnnotations())

	// Readers derive our labels from the spec. Only a waiting node's label must be stored. If Calico erases it, the node
	// sets it again.
	labels, had := o.GetLabels(), stored.GetLabels()
	waiting := blockroutes.Waiting(labels, blockroutes.Of(cidr, typed))
	maps.DeleteFunc(labels, func(key, _ string) bool {
		mark, borrower := blockroutes.CutMark(key)
		_, isStored := had[key]
		derived := key == blockroutes.LabelFamily || key == blockroutes.LabelSize || strings.HasPrefix(key, ipamkube.HandlePrefix)
		return !isStored && (derived || borrower && !slices.Contains(waiting, mark))
	})
	o.SetLabels(labels)

	spec, _ := o.Object["spec"].(map[string]any)
	old, _ := stored.Object["spec"].(map[string]any)
	for _, path := range convert.Unknown(stored) { // a typed client has dropped them
		if name := strings.TrimPrefix(path, ".spec."); old[name] != nil {
			spec[name] = old[name]
		}
	}
	dropReleaseTimes(spec, minor >= cooldownMinor)
	keepAttributes(listOf(spec, "attributes"), listOf(old, "attributes"))
	return nil
}

func listOf(spec map[string]any, field string) []any {
	list, _ := spec[field].([]any)
	return list
}

// dropReleaseTimes removes releasedAt wherever Calico would misread it. The spec has passed convert.BlockSpec.
//
// Calico 3.33 frees every address whose attribute has releasedAt, even one in a stash. Older CRDs prune the field,
// and the remaining empty attribute would hold its address forever. Such an address goes to the end of the queue.
func dropReleaseTimes(spec map[string]any, keepCooldown bool) {
	allocations, unallocated := listOf(spec, "allocations"), listOf(spec, "unallocated")
	slots := map[any][]int{} // by the index of their attribute
	for slot, index := range allocations {
		slots[index] = append(slots[index], slot)
	}
	kept := []any{}
	for i, item := range listOf(spec, "attributes") {
		attribute, _ := item.(map[string]any)
		if attribute["handle_id"] != nil {
			delete(attribute, "releasedAt")
		}
		if attribute["releasedAt"] != nil && !keepCooldown {
			for _, slot := range slots[int64(i)] {
				allocations[slot], unallocated = nil, append(unallocated, int64(slot))
			}
			spec["unallocated"] = unallocated
			continue
		}
		for _, slot := range slots[int64(i)] {
			allocations[slot] = int64(len(kept))
		}
		kept = append(kept, item)
	}
	spec["attributes"] = kept
}

// keepAttributes replaces each attribute by the stored one of the same holder, which may have fields that the client
// has dropped.
func keepAttributes(attributes, stored []any) {
	byHandle := map[any][]map[string]any{}
	for _, item := range stored {
		if old, ok := item.(map[string]any); ok && old["releasedAt"] == nil {
			handle, ok := old["handle_id"].(string)
			if !ok {
				handle = unknownHandle
			}
			byHandle[handle] = append(byHandle[handle], old)
		}
	}
	for i, item := range attributes {
		attribute, _ := item.(map[string]any)
		for _, old := range byHandle[attribute["handle_id"]] {
			if reflect.DeepEqual(old["secondary"], attribute["secondary"]) && reflect.DeepEqual(old["alternateOwnerAttrs"], attribute["alternateOwnerAttrs"]) {
				attributes[i] = old
				break
			}
		}
	}
}
