// Package crdschema checks an object against the OpenAPI schema of its CRD, as the API server does: sizes,
// ranges, patterns, enums, required fields and unique list items. It does not check types, formats, unknown
// fields or the CRDs' CEL rules.
package crdschema

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/model"
)

// schema has the keywords that Validate checks. A test fails if a CRD has another one.
type schema struct {
	Properties           map[string]*schema `json:"properties"`
	AdditionalProperties *schema            `json:"additionalProperties"`
	Items                *schema            `json:"items"`
	AllOf                []*schema          `json:"allOf"`
	AnyOf                []*schema          `json:"anyOf"`
	Not                  *schema            `json:"not"`
	Required             []string           `json:"required"`
	Default              any                `json:"default"`
	Enum                 []any              `json:"enum"`
	Pattern              *regexp.Regexp     `json:"pattern"`
	Minimum              *float64           `json:"minimum"`
	Maximum              *float64           `json:"maximum"`
	MinLength            *int               `json:"minLength"`
	MaxLength            *int               `json:"maxLength"`
	MinItems             *int               `json:"minItems"`
	MaxItems             *int               `json:"maxItems"`
	MinProperties        *int               `json:"minProperties"`
	MaxProperties        *int               `json:"maxProperties"`
	ListType             string             `json:"x-kubernetes-list-type"`
	ListMapKeys          []string           `json:"x-kubernetes-list-map-keys"`
}

// schemas returns the schema of each kind. It panics if an embedded CRD is malformed.
var schemas = sync.OnceValue(func() map[string]*schema {
	out := map[string]*schema{}
	err := fs.WalkDir(deploy.CRDs, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := deploy.CRDs.ReadFile(path)
		if err != nil {
			return err
		}
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema *schema }
				}
			}
		}
		if err := yaml.Unmarshal(text, &crd); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		root := crd.Spec.Versions[0].Schema.OpenAPIV3Schema
		delete(root.Properties, "status") // kubectl apply does not write it
		out[crd.Spec.Names.Kind] = root
		return nil
	})
	if err != nil {
		panic(err)
	}
	return out
})

// Validate returns a problem, without Object and Source, for each limit that object exceeds. kind is one of
// projectcalico.org/v3; other kinds have no limits. Numbers in object are of type json.Number.
func Validate(kind string, object map[string]any) []model.Problem {
	return problemsOf("", object, schemas()[kind])
}

func problemsOf(path string, value any, s *schema) []model.Problem {
	var v validator
	v.value(path, value, s)
	return v.problems
}

type validator struct{ problems []model.Problem }

func (v *validator) fail(path, format string, args ...any) {
	v.problems = append(v.problems, model.Problem{Field: path, Message: fmt.Sprintf(format, args...)})
}

func (v *validator) value(path string, value any, s *schema) {
	if s == nil || value == nil { // the API server drops null fields
		return
	}
	for _, part := range s.AllOf {
		v.value(path, value, part)
	}
	v.anyOf(path, value, s.AnyOf)
	if s.Not != nil && len(problemsOf(path, value, s.Not)) == 0 {
		v.fail(path, "is %s; the CRD forbids this value", asJSON(value))
	}
	if len(s.Enum) > 0 && !slices.ContainsFunc(s.Enum, func(e any) bool { return fmt.Sprint(e) == fmt.Sprint(value) }) {
		v.fail(path, "is %s; the CRD allows only %s", asJSON(value), strings.Trim(asJSON(s.Enum), "[]"))
	}
	switch value := value.(type) {
	case map[string]any:
		v.object(path, value, s)
	case []any:
		v.list(path, value, s)
	case string:
		v.size(path, utf8.RuneCountInString(value), "characters", s.MinLength, s.MaxLength)
		if s.Pattern != nil && !s.Pattern.MatchString(value) {
			v.fail(path, "is %q; the CRD requires the pattern %s", value, s.Pattern)
		}
	case json.Number:
		switch n, err := value.Float64(); {
		case err != nil:
		case s.Minimum != nil && n < *s.Minimum:
			v.fail(path, "is %s; the CRD requires at least %s", value, asJSON(*s.Minimum))
		case s.Maximum != nil && n > *s.Maximum:
			v.fail(path, "is %s; the CRD allows at most %s", value, asJSON(*s.Maximum))
		}
	}
}

// anyOf reports the problems of the first alternative, unless value satisfies one of the alternatives.
func (v *validator) anyOf(path string, value any, alternatives []*schema) {
	satisfied := func(s *schema) bool { return len(problemsOf(path, value, s)) == 0 }
	if len(alternatives) > 0 && !slices.ContainsFunc(alternatives, satisfied) {
		v.value(path, value, alternatives[0])
	}
}

func (v *validator) size(path string, n int, unit string, minimum, maximum *int) {
	switch {
	case minimum != nil && n < *minimum:
		v.fail(path, "has %d %s; the CRD requires at least %d", n, unit, *minimum)
	case maximum != nil && n > *maximum:
		v.fail(path, "has %d %s; the CRD allows at most %d: shorten or split it", n, unit, *maximum)
	}
}

func (v *validator) object(path string, object map[string]any, s *schema) {
	for _, name := range s.Required {
		field := s.Properties[name] // nil in an alternative of anyOf
		if object[name] == nil && (field == nil || field.Default == nil) {
			v.fail(path+"."+name, "is missing; the CRD requires it")
		}
	}
	fields := 0
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if object[name] == nil {
			continue
		}
		fields++
		field := s.Properties[name]
		if field == nil {
			field = s.AdditionalProperties
		}
		v.value(path+"."+name, object[name], field)
	}
	v.size(path, fields, "fields", s.MinProperties, s.MaxProperties)
}

func (v *validator) list(path string, list []any, s *schema) {
	v.size(path, len(list), "items", s.MinItems, s.MaxItems)
	seen := map[string]int{}
	for i, item := range list {
		itemPath := fmt.Sprintf("%s[%d]", path, i)
		v.value(itemPath, item, s.Items)
		var key string
		switch s.ListType {
		case "set":
			key = asJSON(item)
		case "map":
			fields, _ := item.(map[string]any)
			for _, name := range s.ListMapKeys {
				key += asJSON(fields[name]) + ","
			}
		default:
			continue
		}
		if first, repeated := seen[key]; repeated {
			v.fail(itemPath, "repeats item %d; the CRD allows no duplicates in this list", first)
		} else {
			seen[key] = i
		}
	}
}

func asJSON(value any) string {
	text, _ := json.Marshal(value) // value was decoded from JSON
	return string(text)
}
