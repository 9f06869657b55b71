package calicoapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

// present converts a stored object in place.
func (r *request) present(o *unstructured.Unstructured) {
	o.SetKind(r.kind.CalicoKind)
	convert.View(o)
	LabelHandles(o)
	r.overrides.Apply(o)
	if r.kind.Kind == v3.KindCalicoNodeStatus {
		o.SetGeneration(specGeneration(o))
	}
}

// selects reports whether a list or a watch includes a presented object.
func (r *request) selects(o *unstructured.Unstructured) bool {
	if r.kind.Kind == v3.KindIPAMBlock && !r.metadataOnly && hiddenBlock(o) {
		return false
	}
	values := fields.Set{}
	for _, term := range r.fields.Requirements() {
		values[term.Field], _, _ = unstructured.NestedString(o.Object, strings.Split(term.Field, ".")...)
	}
	return r.fields.Matches(values) && r.labels.Matches(labels.Set(o.GetLabels()))
}

// typeMeta returns the apiVersion and the kind that the client expects.
func (r *request) typeMeta() (apiVersion, kind string) {
	if r.metadataOnly {
		return metav1.SchemeGroupVersion.String(), "PartialObjectMetadata"
	}
	return v3.SchemeGroupVersion.String(), r.kind.Kind
}

// encodable returns a presented object in the form that the client expects.
func (r *request) encodable(o *unstructured.Unstructured) map[string]any {
	out := o.Object
	if r.metadataOnly {
		out = map[string]any{"metadata": o.Object["metadata"]}
	}
	out["apiVersion"], out["kind"] = r.typeMeta()
	return out
}

// respondObject responds with a stored object.
func (r *request) respondObject(code int, stored *unstructured.Unstructured) (*http.Response, error) {
	r.present(stored)
	return r.respondJSON(code, r.encodable(stored))
}

// implied returns the object "default" that stands for calico-node's settings while none is stored, or nil.
func (r *request) implied(resourceVersion string) *unstructured.Unstructured {
	o := r.overrides.Default(r.kind.Kind)
	if o != nil {
		o.SetUID("implied")
		o.SetResourceVersion(resourceVersion)
	}
	return o
}

// storedQuery returns the client's parameters without the selectors.
func (r *request) storedQuery() url.Values {
	query := r.http.URL.Query()
	query.Del("labelSelector")
	query.Del("fieldSelector")
	if r.implied("") != nil {
		query.Del("limit") // only the whole list shows whether "default" is stored
	}
	return query
}

func (r *request) get() (*http.Response, error) {
	if r.kind.CalicoResource == "" {
		return nil, apierrors.NewNotFound(r.resource(), r.name)
	}
	o, err := r.call(http.MethodGet, r.storedPath(), r.storedQuery(), nil)
	if implied := r.implied(emptyVersion); implied != nil && implied.GetName() == r.name && r.objectMissing(err) {
		return r.respondJSON(http.StatusOK, r.encodable(implied))
	}
	if err != nil {
		return nil, err
	}
	if r.kind.Kind == v3.KindIPAMBlock && convert.Deleted(o) {
		return nil, r.finishDeletion(o)
	}
	return r.respondObject(http.StatusOK, o)
}

// objectList is the response to a list request.
type objectList struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ListMeta   `json:"metadata"`
	Items           []json.RawMessage `json:"items"`
}

// list responds with the selected objects of one page. The page may be empty although more follow.
func (r *request) list() (*http.Response, error) {
	out := objectList{Items: []json.RawMessage{}}
	out.APIVersion, out.Kind = r.typeMeta()
	out.Kind += "List"
	body, err := r.open()
	if errors.Is(err, errNoCRD) {
		out.Metadata.ResourceVersion = emptyVersion
		return r.respondJSON(http.StatusOK, out)
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()

	add := func(o *unstructured.Unstructured) error {
		if !r.selects(o) {
			return nil
		}
		item, err := json.Marshal(r.encodable(o))
		out.Items = append(out.Items, item)
		return err
	}
	implied := r.implied("")
	out.Metadata, err = readList(body, func(o *unstructured.Unstructured) error {
		if implied != nil && o.GetName() == implied.GetName() {
			implied = nil
		}
		r.present(o)
		return add(o)
	})
	if err == nil && implied != nil {
		implied.SetResourceVersion(out.Metadata.ResourceVersion)
		err = add(implied)
	}
	if err != nil {
		return nil, fmt.Errorf("list %s.%s: %w", r.kind.CalicoResource, convert.Stored.Group, err)
	}
	out.Metadata.RemainingItemCount = nil
	return r.respondJSON(http.StatusOK, out)
}

// readList decodes a list item by item, so that the unselected items are never in memory together. A truncated body
// and a body that is no list are errors (I4).
func readList(body io.Reader, each func(*unstructured.Unstructured) error) (meta metav1.ListMeta, err error) {
	d := json.NewDecoder(body)
	if _, err := d.Token(); err != nil { // {
		return meta, err
	}
	for d.More() {
		key, err := d.Token()
		switch {
		case err != nil:
		case key == "metadata":
			err = d.Decode(&meta)
		case key == "items":
			err = readItems(d, each)
		default:
			err = d.Decode(new(json.RawMessage))
		}
		if err != nil {
			return meta, err
		}
	}
	if _, err := d.Token(); err != nil { // }
		return meta, err
	}
	if meta.ResourceVersion == "" {
		return meta, errors.New("the response has no resourceVersion")
	}
	return meta, nil
}

func readItems(d *json.Decoder, each func(*unstructured.Unstructured) error) error {
	if start, err := d.Token(); err != nil || start == nil { // [ or null
		return err
	}
	for d.More() {
		var item json.RawMessage
		if err := d.Decode(&item); err != nil {
			return err
		}
		o, err := decode(item)
		if err != nil {
			return err
		}
		if err := each(o); err != nil {
			return err
		}
	}
	_, err := d.Token() // ]
	return err
}
