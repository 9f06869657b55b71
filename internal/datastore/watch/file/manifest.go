package file

import (
	"cmp"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// Manifest is an object of any kind before its conversion.
type Manifest struct {
	Key     model.Object   `json:"key"`
	Content map[string]any `json:"content"`
	// Stored is the object as written, if that is of crd.projectcalico.org/v1. It may lack its namespace.
	Stored map[string]any `json:"-"`
	// Problems is set by ParseManifests, for the kinds that a directory datastore reads.
	Problems []model.Problem `json:"-"`
}

// IsManifest reports whether a directory datastore reads a file with this base name.
func IsManifest(base string) bool { return isManifest(base) }

// ParseManifests returns the objects of one file, validated as by Check. Namespaced objects without a namespace get the
// given one. It returns an error if a document cannot be identified.
func ParseManifests(name string, data []byte, namespace string, opt watch.Options) (out []Manifest, err error) {
	s, err := text(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	opt.KeepContent = true
	documents, _ := split(s)
	for i, raw := range documents {
		source := fmt.Sprintf("%s document %d", name, i+1)
		d := parse(raw, opt, false)
		var problems []model.Problem
		for _, v := range d.versions {
			apiVersion, _ := v.content["apiVersion"].(string)
			// Other API groups have real kinds with similar names.
			if d.broken || v.mistyped && (apiVersion == apiV3 || strings.Contains(apiVersion, "networking.k8s.io/") && !strings.HasPrefix(apiVersion, "gateway.")) {
				problems = append(problems, v.problems...)
			} else {
				out = append(out, v.manifest(source+v.item, namespace, opt))
			}
		}
		if d.broken || len(problems) > 0 {
			for _, p := range append(problems, d.problems...) {
				p.Object.Kind, p.Source = model.KindFile, source
				err = errors.Join(err, errors.New(p.String()))
			}
		}
	}
	return out, err
}

func (v version) manifest(source, namespace string, opt watch.Options) Manifest {
	stored := v.stored
	meta, _ := v.content["metadata"].(map[string]any)
	if meta != nil && (watch.Namespaced(v.key.Kind) || v.key.Kind == "ServiceAccount") && (meta["namespace"] == nil || meta["namespace"] == "") {
		meta["namespace"] = namespace
		again := document{ambiguous: map[string][]model.Problem{"": v.ambiguous}}
		again.read(v.content, "", v.item, typeMeta{}, opt)
		v = again.versions[0]
	}
	m := Manifest{Key: v.key, Content: v.content, Stored: stored}
	if v.foreign {
		return m
	}
	r := review{content: map[*watch.Object]map[string]any{}}
	r.version(&v, source)
	for _, p := range slices.Concat(v.problems, cmp.Or(v.object, &watch.Object{}).Problems, r.problems) {
		p.Object, p.Source = v.key, source
		m.Problems = append(m.Problems, p)
	}
	return m
}

// Decode stores the content in a Kubernetes type. It ignores unknown fields, as a client of the API does.
func (m Manifest) Decode(into any) error {
	data, err := stdjson.Marshal(m.Content)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.Key, err)
	}
	return nil
}

// Convert returns the result of watch.Check.
func (m Manifest) Convert(opt watch.Options) (*watch.Object, error) {
	kind, _ := m.Content["kind"].(string)
	apiVersion, _ := m.Content["apiVersion"].(string)
	if kind == watch.KindNode && apiVersion == apiV3 {
		data, _ := stdjson.Marshal(m.Content) // it was decoded from JSON
		if d := parse(rawDocument{text: string(data)}, opt, true); len(d.versions) == 1 && d.versions[0].object != nil {
			return d.versions[0].object, nil
		}
	}
	obj, err := m.Typed(opt)
	if err != nil {
		return nil, err
	}
	return watch.Check(obj, opt), nil
}

// Typed returns the content in the Go type of its kind, which must be one that a directory datastore reads.
func (m Manifest) Typed(opt watch.Options) (metav1.Object, error) {
	kind, _ := m.Content["kind"].(string)
	apiVersion, _ := m.Content["apiVersion"].(string)
	_, _, create := kindOf(kind, apiVersion, opt)
	if create == nil {
		return nil, fmt.Errorf("%s: the kind %q is not known", m.Key, kind)
	}
	obj := create()
	return obj, m.Decode(obj)
}
