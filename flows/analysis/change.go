package analysis

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Change is a proposed change. Its objects have the keys of release.Normalize. Deletions come first. Staged policies in
// Apply are evaluated as if enforced.
type Change struct {
	Apply, Delete []file.Manifest
	// Previous has the earlier version of Apply. Its objects that Apply lacks are deleted.
	Previous []file.Manifest
	// Release is the owner of Apply, if Apply is all of it. Its objects that Apply lacks are deleted.
	Release release.Owner
	// FieldManager forces a server-side apply. By default each object is applied in the same way as before.
	FieldManager string
	// Replace writes each object as `kubectl replace` does.
	Replace bool
	// DryRun has the API server's results for objects of Apply. The others are merged by package release.
	DryRun map[model.Object]file.Manifest
	// Staged also enforces the cluster's staged policies.
	Staged bool
}

// Update returns the update of a live object by a manifest of Apply. previous is optional.
func (c *Change) Update(m file.Manifest, live, previous map[string]any) *release.Update {
	if c.Replace {
		return release.NewReplacement(m, live)
	}
	return release.NewUpdate(m, live, previous, c.FieldManager)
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

func (e Edit) effective() bool { return e.Action != Unchanged && e.Action != Ignored }

// editor applies a change to a copy of the cluster's objects.
type editor struct {
	standalone bool
	objects    map[model.Object]file.Manifest
	edits      []Edit
	// incomplete lists the owners of applied objects that have further objects, unless the change accounts for those.
	incomplete map[release.Owner][]string
	// unmarkedRelease is set if the named release has no object, although applied objects exist without an owner.
	unmarkedRelease bool
	// sharedPorts lists the objects for which release.Update.ChangesSharedPort holds.
	sharedPorts []string
}

func byKey(manifests []file.Manifest) map[model.Object]file.Manifest {
	out := make(map[model.Object]file.Manifest, len(manifests))
	for _, m := range manifests {
		out[m.Key] = m
	}
	return out
}

func (c *Cluster) edit(change Change) (*editor, error) {
	e := &editor{standalone: c.Standalone, objects: byKey(slices.Concat(c.Objects, c.Applications))}
	staged := map[model.Object]bool{}
	for key := range e.objects {
		staged[key] = change.Staged
	}
	var err error
	for _, m := range change.Delete {
		err = errors.Join(err, e.remove(m))
	}
	e.prune(change)
	previous := byKey(change.Previous)
	for _, m := range change.Apply {
		err = errors.Join(err, e.apply(m, previous[m.Key], change))
		staged[m.Key] = true
	}
	for _, key := range e.keys() {
		if staged[key] && model.PolicyKind(key.Kind).Staged() {
			e.enforce(e.objects[key])
		}
	}
	if err == nil && !slices.ContainsFunc(e.edits, func(x Edit) bool { return x.Action != Ignored }) {
		var ignored []string
		for _, x := range e.edits {
			ignored = append(ignored, x.Object.String())
		}
		err = errors.New(strings.TrimSuffix("nothing to preview: the change has no policy or other object that affects policy; ignored: "+list(ignored), "; ignored: "))
	}
	return e, err
}

func (e *editor) keys() []model.Object { return slices.SortedFunc(maps.Keys(e.objects), compareKeys) }

// editable reports whether an object affects traffic. A standalone node reads only policy objects.
func (e *editor) editable(m file.Manifest) bool {
	role := release.RoleOf(m)
	return role == release.Policy || role != release.None && !e.standalone
}

func (e *editor) remove(m file.Manifest) error {
	if !e.editable(m) {
		e.edits = append(e.edits, Edit{Object: m.Key, Action: Ignored})
		return nil
	}
	if _, ok := e.objects[m.Key]; !ok && !slices.Contains(e.edits, Edit{Object: m.Key, Action: Deleted}) {
		return fmt.Errorf("%s cannot be deleted, because it does not exist; check its name and namespace", m.Key)
	}
	e.delete(m.Key)
	return nil
}

// delete removes an object if it exists. A Namespace takes its objects with it.
func (e *editor) delete(key model.Object) {
	if _, ok := e.objects[key]; !ok {
		return
	}
	delete(e.objects, key)
	e.edits = append(e.edits, Edit{Object: key, Action: Deleted})
	if key.Kind != release.Namespace {
		return
	}
	for _, inner := range e.keys() {
		if inner.Namespace == key.Name {
			e.delete(inner)
		}
	}
}

// isUnmarked reports whether the release's objects exist without the marks of their owner. That is so with kubectl, and
// with Argo CD's tracking by label. Its removed objects are then unknown.
func (e *editor) isUnmarked(change Change) bool {
	if change.Release.Name == "" || len(change.Previous) > 0 {
		return false
	}
	for _, live := range e.objects {
		if release.OwnerOf(live).Is(change.Release) {
			return false
		}
	}
	return slices.ContainsFunc(change.Apply, func(m file.Manifest) bool {
		live, exists := e.objects[m.Key]
		return exists && m.Key.Kind != release.Namespace && release.OwnerOf(live) == release.Owner{}
	})
}

// prune deletes the objects that the release no longer has.
func (e *editor) prune(change Change) {
	applied, previous := byKey(change.Apply), byKey(change.Previous)
	owners := map[release.Owner]bool{}
	for key := range applied {
		owners[release.OwnerOf(e.objects[key])] = true
	}
	e.unmarkedRelease = e.isUnmarked(change)
	e.incomplete = map[release.Owner][]string{}
	for _, key := range e.keys() {
		live, exists := e.objects[key]
		_, stays := applied[key]
		if !exists || stays || release.Kept(live) || !e.editable(live) {
			continue
		}
		_, wasApplied := previous[key]
		switch owner := release.OwnerOf(live); {
		case wasApplied || owner.Is(change.Release):
			e.delete(key)
		case owner.Name != "" && owners[owner] && len(previous) == 0:
			e.incomplete[owner] = append(e.incomplete[owner], key.String())
		}
	}
}

func (e *editor) apply(m, previous file.Manifest, change Change) error {
	if !e.editable(m) {
		e.edits = append(e.edits, Edit{Object: m.Key, Action: Ignored})
		return nil
	}
	if err := rejection(m.Problems); err != nil {
		return err
	}
	if result, ok := change.DryRun[m.Key]; ok {
		m.Content = result.Content
		if m.Stored == nil {
			e.put(m, false)
			return nil
		}
	}
	live := e.objects[m.Key].Content
	// An object of crd.projectcalico.org/v1 defines its whole copy, except for a configuration.
	replaces := m.Stored != nil && !strings.HasSuffix(m.Key.Kind, "Configuration")
	if live != nil && !e.standalone && !replaces {
		update := change.Update(m, live, previous.Content)
		if update.ChangesSharedPort() {
			e.sharedPorts = append(e.sharedPorts, m.Key.String())
		}
		var err error
		m.Content, err = update.Result()
		if err != nil {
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
	e.objects[m.Key] = m
	if !model.PolicyKind(m.Key.Kind).Staged() {
		e.edits = append(e.edits, Edit{m.Key, action, staged})
	}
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
