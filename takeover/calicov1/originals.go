package calicov1

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/takeover/detect"
)

// Stored has Calico's objects at the end of a takeover.
type Stored struct {
	// Writers are the users' tools that write crd.projectcalico.org/v1. Their objects become originals.
	Writers []string

	client    *detect.Client
	overrides *convert.Overrides
	objects   map[convert.Kind][]*unstructured.Unstructured
	kept      map[*unstructured.Unstructured]bool
	dropped   map[types.UID]bool
}

// ReadStored reads the objects of all Kinds.
func ReadStored(ctx context.Context, client *detect.Client, calico takeover.Calico) (*Stored, error) {
	s := &Stored{client: client, overrides: convert.NewOverrides(calico), objects: map[convert.Kind][]*unstructured.Unstructured{}, dropped: map[types.UID]bool{}}
	var all []*unstructured.Unstructured
	for _, k := range Kinds {
		err := client.Each(ctx, convert.Stored.WithResource(k.CalicoResource), func(o *unstructured.Unstructured) {
			all, s.objects[k] = append(all, o), append(s.objects[k], o)
		})
		if err != nil {
			return nil, err
		}
	}
	s.kept, s.Writers = selectOriginals(all, calico.Installer)
	for _, o := range all {
		s.kept[o] = s.kept[o] && o.GetDeletionTimestamp() == nil
		s.dropped[o.GetUID()] = !s.kept[o]
	}
	return s, nil
}

// each calls f for the originals, or for the other objects. It calls allowed first, and stops at an error.
func (s *Stored) each(kept bool, allowed func() error, f func(convert.Kind, *unstructured.Unstructured) error) error {
	for k, objects := range s.objects {
		for _, o := range objects {
			if s.kept[o] != kept {
				continue
			}
			if err := allowed(); err != nil {
				return err
			}
			if err := f(k, o); admin.IgnoreNotFound(err) != nil {
				return fmt.Errorf("%s %s of %s: %w", k.CalicoKind, Key(o), convert.Stored, err)
			}
		}
	}
	return nil
}

// Link marks the takeover's copies of the originals. It runs while Calico's objects are frozen, so that no later deletion
// is missed. allowed is called before each write, and stops Link by returning an error.
func (s *Stored) Link(ctx context.Context, allowed func() error) error {
	crds := map[convert.Kind]types.UID{}
	for k := range s.objects {
		crd, err := s.client.Metadata.Resource(CRDs).Get(ctx, CRDName(k), metav1.GetOptions{})
		if err != nil {
			return err
		}
		crds[k] = crd.UID
	}
	return s.each(true, allowed, func(k convert.Kind, o *unstructured.Unstructured) error { return s.link(ctx, k, o, crds[k]) })
}

func (s *Stored) link(ctx context.Context, k convert.Kind, original *unstructured.Unstructured, crd types.UID) error {
	from, err := toV3(original)
	if err != nil {
		return nil // the copier reports it
	}
	copies := s.client.Dynamic.Resource(v3.SchemeGroupVersion.WithResource(k.Resource)).Namespace(from.GetNamespace())
	o, err := copies.Get(ctx, from.GetName(), metav1.GetOptions{})
	effective := from.DeepCopy()
	s.overrides.Apply(effective)
	if err != nil || RecordOf(o).Name != "" || tierOf(o) != tierOf(effective) {
		return err
	}
	r := Record{Name: original.GetName(), UID: original.GetUID(), CRD: crd}
	if mergesFields(k.Kind) {
		r.Overridden = maps.Clone(specOf(from))
		maps.DeleteFunc(r.Overridden, func(field string, value any) bool { return Equal(value, specOf(effective)[field]) })
	}
	// Calico had one object for both groups, so the original may have replaced the values of an applied file.
	_, r.Shared = appliedFile(o)
	dropApplied(o)
	o.SetLabels(replace(o.GetLabels(), []string{fluxLabel}))
	o.SetAnnotations(replace(o.GetAnnotations(), []string{argoTracking}))
	setMetadata(o, from)
	setMarks(o, from, r)
	if len(original.GetOwnerReferences()) > 0 {
		o.SetOwnerReferences(nil) // the garbage collector deletes the original
	}
	_, err = copies.Update(ctx, o, metav1.UpdateOptions{FieldManager: Name})
	return err
}

// Prune removes Calico's finalizers and owners from the originals, and then deletes the other objects.
func (s *Stored) Prune(ctx context.Context, allowed func() error) error {
	prune := func(k convert.Kind, o *unstructured.Unstructured) error { return s.prune(ctx, k, o) }
	if err := s.each(true, allowed, prune); err != nil {
		return err
	}
	return s.each(false, allowed, prune)
}

func (s *Stored) prune(ctx context.Context, k convert.Kind, stored *unstructured.Unstructured) error {
	api := s.client.Dynamic.Resource(convert.Stored.WithResource(k.CalicoResource)).Namespace(stored.GetNamespace())
	o, kept := stored.DeepCopy(), s.kept[stored]
	from, err := toV3(o)
	if err != nil {
		return nil // the copier reports it
	}
	if !kept { // an earlier run may have linked it, and the copier would then delete the copy
		linked, err := s.client.Dynamic.Resource(v3.SchemeGroupVersion.WithResource(k.Resource)).Namespace(o.GetNamespace()).Get(ctx, from.GetName(), metav1.GetOptions{})
		if admin.IgnoreNotFound(err) != nil {
			return err
		}
		kept = RecordOf(linked).Name == o.GetName()
	}
	o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool {
		return strings.Contains(f, "tigera.io/") || strings.Contains(f, "projectcalico.org/")
	}))
	if kept {
		o.SetOwnerReferences(slices.DeleteFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
			return strings.Contains(r.APIVersion, "tigera.io/") || s.dropped[r.UID]
		}))
		if s.overrides.Apply(from); tierOf(from) != tierOf(o) { // Calico took the tier from the name
			specOf(o)["tier"] = tierOf(from)
		}
	}
	if !Equal(o.Object, stored.Object) {
		o, err = api.Update(ctx, o, metav1.UpdateOptions{FieldManager: Name})
	}
	if err != nil || kept {
		return err
	}
	return api.Delete(ctx, o.GetName(), metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: new(o.GetResourceVersion())}})
}
