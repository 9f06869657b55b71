// Package transfer copies Calico's objects from crd.projectcalico.org/v1 into Causeway's CRDs.
package transfer

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
)

const (
	// fieldManager marks the copies. Objects that users have created in Causeway's CRDs lack it, and are never deleted.
	fieldManager = takeover.CopyManager
	// parallel is the number of concurrent writes.
	parallel = 16
	// timestampStep exceeds the resolution of creationTimestamp.
	timestampStep = 1100 * time.Millisecond
)

// Transfer makes the objects of projectcalico.org/v3 equal to Calico's. No agent may use them yet.
type Transfer struct {
	client *detect.Client
	calico takeover.Calico

	mu      sync.Mutex
	written map[key]version
}

type key struct{ kind, namespace, name string }

func keyOf(o *unstructured.Unstructured) key { return key{o.GetKind(), o.GetNamespace(), o.GetName()} }

// version identifies the content of a copy, and the write that stored it.
type version struct {
	digest          [sha256.Size]byte
	resourceVersion string
}

// New returns a Transfer. It sends no request.
func New(client *detect.Client, calico takeover.Calico) *Transfer {
	return &Transfer{client: client, calico: calico, written: map[key]version{}}
}

// Sync reads both sets of objects, and writes the differences. It returns the number of differences, so 0 proves that
// the copy is complete. allowed is called before each batch of writes, and stops Sync by returning an error.
func (t *Transfer) Sync(ctx context.Context, allowed func() error) (differences int, err error) {
	objects, err := Read(ctx, t.client, t.calico)
	if err != nil {
		return 0, err
	}
	for _, kind := range kinds() {
		want := slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return o.GetKind() != kind.Kind })
		n, err := t.syncKind(ctx, kind, want, allowed)
		if err != nil {
			return 0, err
		}
		differences += n
	}
	return differences, nil
}

func (t *Transfer) syncKind(ctx context.Context, kind convert.Kind, want []Object, allowed func() error) (differences int, err error) {
	resource := v3.SchemeGroupVersion.WithResource(kind.Resource)
	api := t.client.Dynamic.Resource(resource)
	have, surplus := map[key]string{}, map[key]bool{}
	err = detect.EachItem(ctx, kind.Resource, api.List, func(o *unstructured.Unstructured) {
		have[keyOf(o)] = o.GetResourceVersion()
		surplus[keyOf(o)] = slices.ContainsFunc(o.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool { return f.Manager == fieldManager })
	})
	if err != nil {
		return 0, err
	}
	wrote := false // in an earlier generation
	for _, generation := range generations(want) {
		var writes []func() error
		for _, o := range generation {
			k, digest := keyOf(o.Unstructured), digestOf(o)
			delete(surplus, k)
			if last, ok := t.written[k]; !ok || last != (version{digest, have[k]}) {
				writes = append(writes, func() error { return t.write(ctx, api.Namespace(k.namespace), o, have[k], digest) })
			}
		}
		if wrote && len(writes) > 0 {
			select {
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			case <-time.After(timestampStep):
			}
		}
		if err := runAll(writes, allowed); err != nil {
			return 0, err
		}
		differences, wrote = differences+len(writes), wrote || len(writes) > 0
	}
	var deletions []func() error
	for k, copied := range surplus {
		if copied {
			deletions = append(deletions, func() error { return api.Namespace(k.namespace).Delete(ctx, k.name, metav1.DeleteOptions{}) })
		}
	}
	return differences + len(deletions), runAll(deletions, allowed)
}

// write creates o, or replaces the object that has resourceVersion.
func (t *Transfer) write(ctx context.Context, api dynamic.ResourceInterface, o Object, resourceVersion string, digest [sha256.Size]byte) (err error) {
	validation := validationOf(o)
	var stored *unstructured.Unstructured
	if o.SetResourceVersion(resourceVersion); resourceVersion == "" {
		stored, err = api.Create(ctx, o.Unstructured, metav1.CreateOptions{FieldManager: fieldManager, FieldValidation: validation})
	} else {
		stored, err = api.Update(ctx, o.Unstructured, metav1.UpdateOptions{FieldManager: fieldManager, FieldValidation: validation})
	}
	if err == nil && o.managers != nil { // only a write that changes no field keeps them
		stored.SetManagedFields(o.managers)
		stored, err = api.Update(ctx, stored, metav1.UpdateOptions{FieldManager: fieldManager})
	}
	done := version{digest: digest}
	switch {
	case err == nil:
		done.resourceVersion = stored.GetResourceVersion()
	case !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fmt.Errorf("copy %s %s: %w", o.GetKind(), o.GetName(), err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written[keyOf(o.Unstructured)] = done
	return nil
}

// validationOf returns the handling of unknown fields. `takeover check` has reported those of the configuration. A block
// must lose none of its fields.
func validationOf(o Object) string {
	if o.GetKind() == v3.KindIPAMBlock {
		return metav1.FieldValidationStrict
	}
	return metav1.FieldValidationIgnore
}

func digestOf(o Object) [sha256.Size]byte {
	data, _ := json.Marshal([]any{o.Object, o.managers}) // cannot fail: the content was decoded from JSON
	return sha256.Sum256(data)
}

// runAll runs the requests in batches, and stops after the first batch with an error.
func runAll(requests []func() error, allowed func() error) error {
	for batch := range slices.Chunk(requests, parallel) {
		if err := allowed(); err != nil {
			return err
		}
		errs := make([]error, len(batch))
		var running sync.WaitGroup
		for i, request := range batch {
			running.Go(func() { errs[i] = request() })
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}
