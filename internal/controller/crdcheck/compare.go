package crdcheck

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const remedy = "run `kubectl apply --server-side --force-conflicts -f deploy/crds` with this release's files, or set " +
	"upgrade.crds: CreateReplace in Flux's HelmRelease. Then apply the objects that use these fields again"

// schema has the keywords of OpenAPI that the comparison needs.
type schema struct {
	Properties map[string]*schema `json:"properties"`
	Items      *schema            `json:"items"`
	Enum       []any              `json:"enum"`
	Kinds      []groupKind        `json:"x-kubernetes-group-version-kind"`
}

type groupKind struct{ Group, Kind string }

// documentURLs returns the OpenAPI documents of Causeway's groups. Every authenticated client may read them.
func documentURLs(ctx context.Context, api rest.Interface) (map[string]string, error) {
	var index struct {
		Paths map[string]struct{ ServerRelativeURL string }
	}
	if err := get(ctx, api, "/openapi/v3", &index); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, version := range []string{v3.SchemeGroupVersion.String(), egressapi.SchemeGroupVersion.String()} {
		if url := index.Paths["apis/"+version].ServerRelativeURL; url != "" {
			out[version] = url
		}
	}
	return out, nil
}

func get(ctx context.Context, api rest.Interface, url string, into any) error {
	data, err := api.Get().RequestURI(url).SetHeader("Accept", "application/json").DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", url, err)
	}
	return nil
}

// servedSchemas returns the schema of each kind in the documents.
func servedSchemas(ctx context.Context, api rest.Interface, documents map[string]string) (map[groupKind]*schema, error) {
	out := map[groupKind]*schema{}
	for _, url := range documents {
		var document struct {
			Components struct{ Schemas map[string]*schema }
		}
		if err := get(ctx, api, url, &document); err != nil {
			return nil, err
		}
		for _, s := range document.Components.Schemas {
			for _, kind := range s.Kinds {
				out[kind] = s
			}
		}
	}
	return out, nil
}

// compare returns a problem for each of the program's CRDs that is missing, or lacks a field or a value.
func compare(ctx context.Context, api rest.Interface, documents map[string]string) ([]model.Problem, error) {
	served, err := servedSchemas(ctx, api, documents)
	if err != nil {
		return nil, err
	}
	files, _ := fs.Glob(deploy.CRDs, "crds/*.yaml") // the pattern is valid
	var out []model.Problem
	for _, file := range files {
		var crd struct {
			Metadata struct{ Name string }
			Spec     struct {
				Group    string
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema *schema }
				}
			}
		}
		text, _ := deploy.CRDs.ReadFile(file) // it is embedded
		if err := yaml.Unmarshal(text, &crd); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		want := crd.Spec.Versions[0].Schema.OpenAPIV3Schema
		delete(want.Properties, "metadata") // the API server publishes a reference instead
		object := model.Object{Kind: "CustomResourceDefinition", Name: crd.Metadata.Name}
		have := served[groupKind{crd.Spec.Group, crd.Spec.Names.Kind}]
		if have == nil {
			out = append(out, model.Problem{Object: object, Message: "is missing; " + remedy})
		} else if fields := lacking("", want, have); len(fields) > 0 {
			out = append(out, model.Problem{Object: object, Message: "is older than the controller, and lacks " + plural.List(fields, 5) + "; " + remedy})
		}
	}
	return out, nil
}

// lacking returns the fields and the enum values of want that have lacks.
func lacking(path string, want, have *schema) []string {
	if want == nil {
		return nil
	}
	if have == nil {
		return []string{path}
	}
	out := lacking(path+"[]", want.Items, have.Items)
	for _, value := range want.Enum {
		if len(have.Enum) > 0 && !slices.Contains(have.Enum, value) {
			out = append(out, fmt.Sprintf("%s: %v", path, value))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(want.Properties)) {
		out = append(out, lacking(path+"."+name, want.Properties[name], have.Properties[name])...)
	}
	return out
}
