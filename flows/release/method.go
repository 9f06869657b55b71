package release

import (
	"encoding/json"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"

	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

// Update is the application of a manifest to an existing object, by the tool that has applied its earlier version.
type Update struct {
	Live, Manifest map[string]any
	// Manager is the field manager of a server-side apply.
	Manager string
	// Original is the earlier manifest of a client-side apply.
	Original map[string]any

	// Without Original, the update removes the owned fields that Manifest lacks.
	owned, foreign fields
	replaces       bool // no tool is known to merge the object
}

// NewUpdate finds the tool from the live object. previous is the earlier manifest, and fieldManager forces a server-side
// apply. Both are optional.
func NewUpdate(m file.Manifest, live, previous map[string]any, fieldManager string) *Update {
	u := &Update{Live: live, Manifest: withToolLabels(m.Content, live)}
	managers := managersOf(live)
	tool, known := likeliest(managers, m.Content)
	if fieldManager != "" {
		tool, known = manager{name: fieldManager, serverSide: true}, true
	}
	var last map[string]any
	_ = utiljson.Unmarshal([]byte(annotation(live, corev1.LastAppliedConfigAnnotation)), &last) // kubectl also ignores a missing one
	switch {
	case tool.serverSide:
		u.Manager = tool.name
		u.setOwned(managers, tool.name)
	case last != nil && (!known || tool.name == clientSideManager):
		u.Original = last
	case previous != nil:
		u.Original = previous
	case known && tool.name != clientSideManager:
		u.setOwned(managers, tool.name)
		u.keepDefaults()
	default: // labels and settings have several owners
		u.replaces = RoleOf(m) != Labels && !strings.HasSuffix(m.Key.Kind, "Configuration")
	}
	return u
}

func (u *Update) setOwned(managers []manager, name string) {
	u.owned, u.foreign = fields{}, fields{}
	for _, m := range managers {
		// kubectl's first server-side apply takes over the fields of its client-side apply.
		if m.name == name || name == "kubectl" && m.name == clientSideManager {
			u.owned.add(m.fields)
		} else {
			u.foreign.add(m.fields)
		}
	}
}

// keepDefaults keeps the fields that the API server derives once. Helm's client-side apply owns them, but removes only
// the fields of its earlier manifest.
func (u *Update) keepDefaults() {
	delete(u.owned["spec"], "policyTypes")
	template := u.owned
	for _, field := range templatePath(u.Live) {
		template = template[field]
	}
	delete(template["spec"], "serviceAccount")
}

// toolLabels are added by the tool that applies a manifest.
var toolLabels = []string{
	"app.kubernetes.io/managed-by", "argocd.argoproj.io/instance", "applyset.kubernetes.io/part-of",
	fluxName, "kustomize.toolkit.fluxcd.io/namespace", "helm.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/namespace",
}

func withToolLabels(manifest, live map[string]any) map[string]any {
	out := clone(manifest)
	isHelm := annotation(live, helmName) != ""
	for _, name := range toolLabels {
		value := label(live, name)
		if value != "" && label(out, name) == "" && (isHelm || name != toolLabels[0]) {
			set(out, value, "metadata", "labels", name)
		}
	}
	return out
}

// MergePatch returns the JSON merge patch from Live to the result of a client-side apply. It needs Original.
func (u *Update) MergePatch() ([]byte, error) {
	current := u.Live
	if annotation(u.Live, helmName) != "" && isCustom(u.Live) {
		current = u.Original // Helm does not revert other changes of a custom resource
	}
	return jsonmergepatch.CreateThreeWayJSONMergePatch(Marshal(u.Original), Marshal(u.Manifest), Marshal(current))
}

func isCustom(object map[string]any) bool {
	group := (&unstructured.Unstructured{Object: object}).GroupVersionKind().Group
	return !slices.Contains([]string{"", "apps", "batch", "networking.k8s.io"}, group)
}

// Result returns the object after the update, without the API server's defaults and admission. It replaces lists as a whole.
func (u *Update) Result() (out map[string]any, err error) {
	switch {
	case u.replaces:
		return u.Manifest, nil
	case u.Original == nil:
		return applyFields(u.Live, u.Manifest, u.owned, u.foreign), nil
	}
	patch, err := u.MergePatch()
	if err != nil {
		return nil, err
	}
	merged, err := jsonpatch.MergePatch(Marshal(u.Live), patch)
	if err != nil {
		return nil, err
	}
	err = utiljson.Unmarshal(merged, &out)
	return out, err
}

// Replaces reports whether the manifest replaces the whole object.
func (u *Update) Replaces() bool { return u.replaces }

// Marshal returns the JSON of an object that was decoded from JSON or YAML.
func Marshal(object map[string]any) []byte {
	text, _ := json.Marshal(object) // such an object always encodes
	return text
}
