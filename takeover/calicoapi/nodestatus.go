package calicoapi

import (
	"encoding/json"
	"hash/crc32"
	"net/http"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// patchStatus patches the status of a CalicoNodeStatus. Calico's CRD has no status subresource, at least up to 3.32.
func (r *request) patchStatus() (*http.Response, error) {
	patch, err := r.body()
	if err != nil {
		return nil, err
	}
	o, err := r.call(http.MethodPatch, r.storedPath()+"/status", r.storedQuery(), patch)
	if isNotFound(err) {
		o, err = r.call(http.MethodPatch, r.storedPath(), r.storedQuery(), patch)
	}
	if err != nil {
		return nil, err
	}
	return r.respondObject(http.StatusOK, o)
}

// specGeneration returns a generation that changes only with the spec. Without a status subresource the stored one
// increases with each status update, and the agent would respond to its own updates forever.
func specGeneration(o *unstructured.Unstructured) int64 {
	spec, _ := json.Marshal(o.Object["spec"]) // cannot fail: it was decoded from JSON
	return int64(crc32.ChecksumIEEE(spec)) + 1
}
