package calicoapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

// This file writes the IPAMBlocks that Calico's IPAM writes too. Both claim a block by creating it and change it by
// compare-and-swap, so an address has one owner (I1). Calico's BlockAffinities do not decide a claim: if the block has
// another owner, Calico deletes its pending affinity (libcalico-go/lib/ipam, claimAffineBlock).
//
// Calico deletes a block by setting spec.deleted, and then deleting the object without a resourceVersion. An update
// between those steps would be lost, so a marked block is never written again.

// hiddenBlock reports whether lists and watches of whole blocks omit a block. Those of metadata include it, so that its
// CIDR stays claimed. Blocks with a virtual affinity belong to Calico's LoadBalancer IPAM.
func hiddenBlock(o *unstructured.Unstructured) bool {
	affinity, _, _ := unstructured.NestedString(o.Object, "spec", "affinity")
	return convert.Deleted(o) || strings.HasPrefix(affinity, "virtual:")
}

func (r *request) createBlock() (*http.Response, error) {
	o, err := r.incomingBlock()
	if err != nil {
		return nil, err
	}
	return r.writeBlock(http.StatusCreated, o, &unstructured.Unstructured{Object: map[string]any{}})
}

func (r *request) updateBlock() (*http.Response, error) {
	o, err := r.incomingBlock()
	if err != nil {
		return nil, err
	}
	uid, version := o.GetUID(), o.GetResourceVersion()
	stored, err := r.currentBlock(&metav1.Preconditions{UID: &uid, ResourceVersion: &version})
	if err != nil {
		return nil, err
	}
	return r.writeBlock(http.StatusOK, o, stored)
}

func (r *request) incomingBlock() (*unstructured.Unstructured, error) {
	data, err := r.body()
	if err != nil {
		return nil, err
	}
	return decode(data)
}

// writeBlock sends the client's block o, which replaces stored, and responds with the result.
func (r *request) writeBlock(code int, o, stored *unstructured.Unstructured) (*http.Response, error) {
	if err := toStored(o, stored, r.minor); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	written, err := r.sendBlock(r.http.Method, o)
	if err != nil {
		return nil, err
	}
	return r.respondObject(code, written)
}

func (r *request) sendBlock(method string, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	data, err := json.Marshal(o.Object)
	if err != nil {
		return nil, err
	}
	query := r.storedQuery()
	query.Set("fieldValidation", metav1.FieldValidationIgnore) // CRDs before 3.32 prune affinityClaimTime
	return r.call(method, r.storedPath(), query, data)
}

// currentBlock reads the stored block, and checks that it is the version that the client has.
func (r *request) currentBlock(want *metav1.Preconditions) (*unstructured.Unstructured, error) {
	stored, err := r.call(http.MethodGet, r.storedPath(), nil, nil)
	switch {
	case err != nil:
		return nil, err
	case convert.Deleted(stored):
		return nil, r.finishDeletion(stored)
	case want == nil || want.ResourceVersion == nil:
		return nil, apierrors.NewBadRequest("a block that is shared with Calico can be changed only with its resourceVersion")
	case *want.ResourceVersion != stored.GetResourceVersion(), want.UID != nil && *want.UID != "" && *want.UID != stored.GetUID():
		return nil, apierrors.NewConflict(r.resource(), r.name, errors.New("the object has been modified"))
	}
	return stored, nil
}

// deleteBlock marks the block as deleted by compare-and-swap, and then deletes it.
func (r *request) deleteBlock() (*http.Response, error) {
	data, err := r.body()
	if err != nil {
		return nil, err
	}
	var options metav1.DeleteOptions
	if err := json.Unmarshal(data, &options); err != nil {
		return nil, apierrors.NewBadRequest("DeleteOptions: " + err.Error())
	}
	o, err := r.currentBlock(options.Preconditions)
	if err != nil {
		return nil, err
	}
	if err := unstructured.SetNestedField(o.Object, true, "spec", "deleted"); err != nil {
		return nil, err
	}
	if o, err = r.sendBlock(http.MethodPut, o); err != nil {
		return nil, err
	}
	// Another reader may finish the deletion first, and the block may then be claimed again.
	var refused *refusal
	if err := r.removeMarked(o); err != nil && !r.objectMissing(err) && (!errors.As(err, &refused) || refused.code != http.StatusConflict) {
		return nil, err
	}
	return r.respondJSON(http.StatusOK, metav1.Status{APIVersion: "v1", Kind: "Status", Status: metav1.StatusSuccess})
}

// finishDeletion tries to delete a marked block, whose writer may have crashed, and returns NotFound. Calico's readers
// do the same.
func (r *request) finishDeletion(marked *unstructured.Unstructured) error {
	_ = r.removeMarked(marked) // after a failure the CIDR stays claimed, and the next reader tries again
	return apierrors.NewNotFound(r.resource(), r.name)
}

func (r *request) removeMarked(marked *unstructured.Unstructured) error {
	data, err := json.Marshal(metav1.DeleteOptions{
		APIVersion: "v1", Kind: "DeleteOptions",
		Preconditions: metav1.NewUIDPreconditions(string(marked.GetUID())),
	})
	if err == nil {
		_, err = r.call(http.MethodDelete, r.storedPath(), nil, data)
	}
	return err
}
