package analysis

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/watch"
	"github.com/causeway-net/causeway/internal/watch/file"
)

// Change is a proposed change. Deletions come first. Staged policies in Apply are evaluated as if enforced.
type Change struct {
	Apply, Delete []file.Manifest
	// Staged also enforces the cluster's staged policies.
	Staged bool
}

// Edit is the effect of a change on one object.
type Edit struct {
	model.Object
	Action string `json:"action"`
	Staged bool   `json:"staged,omitempty"` // the edit comes from the staged policy of the same name
}

// The actions of an Edit.
const (
	Created   = "created"
	Changed   = "changed"
	Unchanged = "unchanged"
	Deleted   = "deleted"
	Ignored   = "ignored"
)

// editor applies a change to a copy of the cluster's objects.
type editor struct {
	standalone bool
	objects    map[model.Object]file.Manifest
	edits      []Edit
}

func (c *Cluster) edit(change Change) (*editor, error) {
	e := &editor{standalone: c.Standalone, objects: map[model.Object]file.Manifest{}}
	staged := map[model.Object]bool{}
	for _, m := range c.Objects {
		e.objects[m.Key], staged[m.Key] = m, change.Staged
	}
	var err error
	for _, m := range change.Delete {
		err = errors.Join(err, e.remove(m.Key))
	}
	for _, m := range change.Apply {
		err, staged[m.Key] = errors.Join(err, e.apply(m)), true
	}
	for _, key := range slices.SortedFunc(maps.Keys(e.objects), compareKeys) {
		if staged[key] && model.PolicyKind(key.Kind).Staged() {
			e.enforce(e.objects[key])
		}
	}
	if err == nil && !slices.ContainsFunc(e.edits, func(x Edit) bool { return x.Action != Ignored }) {
		err = errors.New("nothing to preview: the change has no policy, staged policy or other object that affects policy")
	}
	return e, err
}

func editable(kind string) bool { return watch.PolicyObject(kind) && kind != watch.KindNode }

func (e *editor) remove(key model.Object) error {
	action := Ignored
	if editable(key.Kind) {
		if _, ok := e.objects[key]; !ok {
			return fmt.Errorf("%s cannot be deleted, because it does not exist; check its name and namespace", key)
		}
		delete(e.objects, key)
		action = Deleted
	}
	e.edits = append(e.edits, Edit{Object: key, Action: action})
	return nil
}

func (e *editor) apply(m file.Manifest) error {
	labelsOnly := !e.standalone && m.Content["apiVersion"] == "v1" && (m.Key.Kind == kindNamespace || m.Key.Kind == kindAccount)
	if !labelsOnly && !editable(m.Key.Kind) {
		e.edits = append(e.edits, Edit{Object: m.Key, Action: Ignored})
		return nil
	}
	if err := rejection(m.Problems); err != nil {
		return err
	}
	if m.Key.Kind == kindNamespace {
		m.Key.Namespace = ""
	}
	live := e.objects[m.Key].Content
	last, _, _ := unstructured.NestedString(live, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	// Without the annotation another tool owns a policy, and replaces it. Labels and settings have several owners.
	if live != nil && !e.standalone && (last != "" || labelsOnly || strings.HasSuffix(m.Key.Kind, "Configuration")) {
		var err error
		if m.Content, err = threeWayMerge(last, m.Content, live); err != nil {
			return fmt.Errorf("%s: merge with the cluster's version: %w", m.Key, err)
		}
	}
	e.put(m, false)
	return nil
}

func (e *editor) put(m file.Manifest, staged bool) {
	action := Created
	if _, ok := e.objects[m.Key]; ok {
		action = Changed
	}
	if e.objects[m.Key] = m; !model.PolicyKind(m.Key.Kind).Staged() {
		e.edits = append(e.edits, Edit{m.Key, action, staged})
	}
}

// threeWayMerge returns the result of kubectl apply. Fields that the last applied manifest did not have stay, such as
// defaulted policyTypes.
func threeWayMerge(last string, manifest, live map[string]any) (out map[string]any, err error) {
	modified, _ := json.Marshal(manifest) // both were decoded from JSON
	current, _ := json.Marshal(live)
	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch([]byte(last), modified, current)
	if err == nil {
		current, err = jsonpatch.MergePatch(current, patch)
	}
	if err == nil {
		err = json.Unmarshal(current, &out)
	}
	return out, err
}

// enforce applies a staged policy to the enforced policy of the same name.
func (e *editor) enforce(m file.Manifest) {
	key := m.Key
	key.Kind = strings.TrimPrefix(key.Kind, "Staged")
	_, exists := e.objects[key]
	switch action, _, _ := unstructured.NestedString(m.Content, "spec", "stagedAction"); {
	case action == "" || action == string(v3.StagedActionSet):
		content := map[string]any{"apiVersion": m.Content["apiVersion"], "kind": key.Kind, "metadata": m.Content["metadata"], "spec": m.Content["spec"]}
		if key.Kind == string(model.PolicyKubernetes) {
			content["apiVersion"], content["kind"] = "networking.k8s.io/v1", v3.KindNetworkPolicy
		}
		e.put(file.Manifest{Key: key, Content: content}, true)
	case action == string(v3.StagedActionDelete) && exists:
		delete(e.objects, key)
		e.edits = append(e.edits, Edit{key, Deleted, true})
	default:
		e.edits = append(e.edits, Edit{Object: m.Key, Action: Ignored})
	}
}
