// Package calicov1 keeps objects of crd.projectcalico.org/v1 working without Calico. Each such object, the original, has
// a copy in projectcalico.org/v3. The agents read only the copies, which package copier writes.
//
// The original wins. It defines the whole spec of its copy, or for pools and configurations the fields that it sets.
//
// A copy is deleted with its original, unless a file of projectcalico.org/v3 defines it too. If the stored records do not
// decide that, the copy stays and is reported. WithoutOriginal implements this rule.
package calicov1

import (
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

// Name is that of the copier's Deployment, ServiceAccount and Lease.
const Name = takeover.CopierName

// The annotations of a copy. Admission guards an object that has the first.
const (
	originalAnnotation = "causeway-net.github.io/calico-v1"        // [NAMESPACE/]NAME of the original
	fieldsAnnotation   = "causeway-net.github.io/calico-v1-fields" // the copied fields of the spec; "*" for all
	labelsAnnotation   = "causeway-net.github.io/calico-v1-labels" // the copied labels
	recordAnnotation   = takeover.CopyRecordAnnotation
)

// marks are all annotations that only a copy has.
var marks = []string{originalAnnotation, fieldsAnnotation, labelsAnnotation, recordAnnotation, takeover.CopyBackupAnnotation}

// Kinds are the kinds that are copied. The other kinds hold Calico's own state.
var Kinds = slices.DeleteFunc(slices.Clone(convert.Kinds), func(k convert.Kind) bool {
	return slices.Contains([]string{v3.KindClusterInformation, v3.KindIPAMBlock, v3.KindBlockAffinity, v3.KindIPAMHandle, v3.KindCalicoNodeStatus}, k.Kind)
})

// CRDs is the resource of CustomResourceDefinitions.
var CRDs = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// CRDName returns the name of a kind's CRD in crd.projectcalico.org.
func CRDName(k convert.Kind) string { return k.CalicoResource + "." + convert.Stored.Group }

func isConfiguration(kind string) bool {
	return strings.HasSuffix(kind, "Configuration") || kind == "IPAMConfig"
}

// mergesFields reports whether a copy keeps the fields that its original does not set.
func mergesFields(kind string) bool { return kind == v3.KindIPPool || isConfiguration(kind) }

// isBuiltin reports whether o is a built-in tier or a configuration named "default".
func isBuiltin(o *unstructured.Unstructured) bool {
	return isConfiguration(o.GetKind()) && o.GetName() == "default" || o.GetKind() == v3.KindTier &&
		slices.Contains([]string{v3.DefaultTier, "kube-admin", "kube-baseline", "adminnetworkpolicy", "baselineadminnetworkpolicy"}, o.GetName())
}

// Key returns [NAMESPACE/]NAME.
func Key(o *unstructured.Unstructured) string {
	return strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

// Record links a copy to its original.
type Record struct {
	Name string    `json:"name"` // of the original
	UID  types.UID `json:"uid"`  // of the original
	// CRD is the UID of the original's CRD. A missing original counts as deleted only while that CRD exists (I4).
	CRD types.UID `json:"crd"`
	// Copy is the copy's Key. An export of the copy that is applied under another name is no copy.
	Copy        string   `json:"copy"`
	Annotations []string `json:"annotations,omitempty"` // the copied ones
	// Overridden has the original's values that calico-node's environment overrode. They have no effect until they change.
	Overridden map[string]any `json:"overridden,omitempty"`

	// Release 0.4.0 wrote none of the following fields.

	// Self is the copy's UID. A restored copy has another one. It is empty until the copy's second write.
	Self types.UID `json:"self,omitempty"`
	// Shared is set if the object is older than its original, or if a file or another Helm release was applied to it.
	// Admission reads it.
	Shared bool `json:"shared,omitempty"`
	// Release is the copy's Helm release, once its Secrets were found. Missing Secrets then prove an uninstall.
	Release string `json:"release,omitempty"`
	// Metadata is a digest of the original's labels and annotations.
	Metadata string `json:"metadata,omitempty"`
	// Doubt is the reason for which the copy has stayed without its original.
	Doubt string `json:"doubt,omitempty"`
}

// RecordOf returns the record of an object of projectcalico.org/v3. Its Name is empty if o is nil or no copy.
func RecordOf(o *unstructured.Unstructured) Record {
	var r Record
	if o == nil || json.Unmarshal([]byte(o.GetAnnotations()[recordAnnotation]), &r) != nil || r.Copy != Key(o) {
		return Record{}
	}
	return r
}

// IsMarked reports whether o has an annotation of a copy. o may be nil.
func IsMarked(o *unstructured.Unstructured) bool {
	if o == nil {
		return false
	}
	annotations := o.GetAnnotations()
	return slices.ContainsFunc(marks, func(key string) bool { return annotations[key] != "" })
}
