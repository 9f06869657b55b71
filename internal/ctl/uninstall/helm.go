package uninstall

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// release is the part of Helm's release record that is used here.
type release struct {
	Version int            `json:"version"`
	Values  map[string]any `json:"config"`
	Chart   struct {
		Metadata struct {
			Name string `json:"name"`
		} `json:"metadata"`
	} `json:"chart"`
}

// findHelmRelease adds the records of the Helm release to the objects. If Causeway is a subchart, the records stay,
// because they also track the other charts' objects.
func (p *Plan) findHelmRelease(ctx context.Context) error {
	for _, o := range p.objects {
		if name := o.GetAnnotations()["meta.helm.sh/release-name"]; name != "" && isComponent(o) {
			p.progress.Release = name
		}
	}
	if p.progress.Release == "" {
		return nil
	}
	var records []object
	var latest release
	for _, k := range []kind{secrets, configMaps} { // Helm's storage drivers
		list, err := p.client.Dynamic.Resource(k.resource).Namespace(p.namespace).List(ctx, metav1.ListOptions{LabelSelector: "owner=helm,name=" + p.progress.Release})
		if err != nil {
			return err
		}
		for i := range list.Items {
			o := &list.Items[i]
			r, err := decodeRelease(o)
			if err != nil {
				p.notef("The Helm release %s stays, because its record %s cannot be read: %v.", p.progress.Release, key(o), err)
				return nil
			}
			if records = append(records, object{o, k}); r.Version > latest.Version {
				latest = r
			}
		}
	}
	if name := latest.Chart.Metadata.Name; len(records) > 0 && name != "causeway" {
		p.notef("The Helm release %s stays, because its chart is %s. Remove Causeway from that chart.", p.progress.Release, name)
		return nil
	}
	p.objects, p.values = append(p.objects, records...), latest.Values
	return nil
}

// decodeRelease decodes gzipped JSON in base64 (helm/pkg/storage/driver/util.go). A Secret adds its own base64.
func decodeRelease(o *unstructured.Unstructured) (r release, err error) {
	text, _, err := unstructured.NestedString(o.Object, "data", "release")
	if err != nil {
		return r, err
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err == nil && o.GetKind() == "Secret" {
		data, err = base64.StdEncoding.DecodeString(string(data))
	}
	if err != nil {
		return r, fmt.Errorf("base64: %w", err)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return r, err
	}
	err = json.NewDecoder(unzipped).Decode(&r)
	return r, err
}
