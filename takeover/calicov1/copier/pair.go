package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/detect"
)

// poolFinalizer is the controller's. It keeps a deleted pool while that has blocks.
const poolFinalizer = "projectcalico.org/ippool-finalizer"

// pair reconciles one object of projectcalico.org/v3 with its original.
type pair struct {
	*copier
	kind              *kind
	id                cache.ObjectName // of the copy
	originals, copies dynamic.ResourceInterface
}

func (c *copier) newPair(k *kind, key string) pair {
	id, _ := cache.ParseObjectName(key) // calicov1.Key returns valid keys
	return pair{
		copier: c, kind: k, id: id,
		originals: c.client.Dynamic.Resource(convert.Stored.WithResource(k.CalicoResource)).Namespace(id.Namespace),
		copies:    c.client.Dynamic.Resource(v3.SchemeGroupVersion.WithResource(k.Resource)).Namespace(id.Namespace),
	}
}

// sync writes the copy if the caches show a difference.
func (p pair) sync(ctx context.Context) (problems []model.Problem, err error) {
	have := controller.Cached[unstructured.Unstructured](p.kind.copies, p.id.String())
	record := calicov1.RecordOf(have)
	// "NAME" and "default.NAME" have the same copy. The recorded original keeps it.
	keys, _ := p.kind.originals.GetIndexer().IndexKeys(byCopy, p.id.String()) // the index exists
	slices.Sort(keys)
	name, rival, current := record.Name, "", false
	for _, key := range keys {
		o := controller.Cached[unstructured.Unstructured](p.kind.originals, key)
		if o == nil {
			continue
		}
		if name = cmp.Or(name, o.GetName()); name != o.GetName() {
			rival = o.GetName()
			problems = append(problems, p.problem(rival, "", fmt.Sprintf("it and %s are both named %s in projectcalico.org/v3; rename or delete one of the two", name, p.id.Name)))
		} else if want, err := calicov1.Desired(o, have, record.CRD, calicov1.ReleaseOf(o).String()); err == nil {
			current = have != nil && calicov1.Equal(want.Object, have.Object)
			for _, field := range convert.Unknown(o) {
				problems = append(problems, p.problem(name, field, "Causeway has no such field; remove it"))
			}
		}
	}
	if current || name == "" && !calicov1.IsMarked(have) {
		return problems, nil
	}
	name = cmp.Or(name, p.id.Name)
	err = p.write(ctx, name, rival)
	var doubt calicov1.Doubt
	switch {
	case err == nil || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return problems, nil
	case errors.As(err, &doubt): // each remedy causes an event, so there is no retry
		return append(problems, p.doubtProblem(doubt)), nil
	}
	return append(problems, p.problem(name, "", err.Error())), err
}

// doubtProblem returns the problem of a copy that has stayed without its original.
func (p pair) doubtProblem(doubt calicov1.Doubt) model.Problem {
	object := p.kind.Resource + "." + v3.SchemeGroupVersion.Group + " " + p.id.Name
	if p.id.Namespace != "" {
		object += " -n " + p.id.Namespace
	}
	return model.Problem{
		Object: model.Object{Kind: p.kind.Kind.Kind, Namespace: p.id.Namespace, Name: p.id.Name},
		Source: v3.SchemeGroupVersion.String(),
		Message: fmt.Sprintf("its original in %s is gone, but this copy stays in force, because %s; apply its file, or run `kubectl delete %s`, or keep it with `kubectl annotate %[3]s %s-`",
			convert.Stored, doubt, object, takeover.CopyRecordAnnotation),
	}
}

// problem returns a problem of an original. With a field, the rest of the original is applied.
func (p pair) problem(name, field, message string) model.Problem {
	return model.Problem{
		Object: model.Object{Kind: p.kind.CalicoKind, Namespace: p.id.Namespace, Name: name},
		Source: convert.Stored.String(), Field: field, Message: message, Ignored: field != "",
	}
}

// checkTier refuses a policy whose tier is ambiguous. Calico 3.29 to 3.31 took the tier from the name, and other versions
// from spec.tier. Admission has authorized only the latter.
func (p pair) checkTier(ctx context.Context, original, have *unstructured.Unstructured) error {
	prefix, _, dotted := strings.Cut(original.GetName(), ".")
	if !dotted || prefix == v3.DefaultTier || detect.Field(original, "spec", "tier") != "" ||
		!strings.HasSuffix(p.kind.CalicoKind, "NetworkPolicy") || p.kind.CalicoKind == v3.KindStagedKubernetesNetworkPolicy ||
		have != nil && detect.Field(have, "spec", "tier") == v3.DefaultTier {
		return nil
	}
	for _, group := range []schema.GroupVersion{v3.SchemeGroupVersion, convert.Stored} {
		if tier, err := get(ctx, p.client.Dynamic.Resource(group.WithResource("tiers")), prefix); tier != nil || err != nil {
			return cmp.Or(err, fmt.Errorf(".spec.tier: it is missing, and the name begins with a tier; set it to %s or to default", prefix))
		}
	}
	return nil
}

// write makes the copy match the original of that name, or its rival if the original is gone. It reads the API server,
// because the caches can lag.
func (p pair) write(ctx context.Context, name, rival string) error {
	have, err := get(ctx, p.copies, p.id.Name)
	if err != nil {
		return err
	}
	record := calicov1.RecordOf(have)
	original, err := get(ctx, p.originals, cmp.Or(record.Name, name))
	if err == nil && original == nil && rival != "" {
		original, err = get(ctx, p.originals, rival)
	}
	if err != nil {
		return err
	}
	crd, err := p.crdUID(ctx) // after the original: the deletion of a CRD begins before that of its objects
	if err != nil {
		return err
	}
	if original == nil {
		return p.remove(ctx, have, crd)
	}
	if calicov1.Revives(original, have) {
		if have, err = p.finishDeletion(ctx, have); err != nil {
			return err
		}
	}
	err = p.store(ctx, original, have, crd)
	if record.Name != "" && record.UID != original.GetUID() && errors.Is(err, calicov1.ErrOtherTier) || errors.Is(err, calicov1.ErrOtherRange) {
		return p.remove(ctx, have, crd) // the original was deleted, and a new one has its name
	}
	return err
}

// finishDeletion removes the controller's finalizer from a pool, because a deletion cannot be undone. The new copy takes
// over the blocks. It returns the pool if other finalizers keep it.
func (p pair) finishDeletion(ctx context.Context, pool *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if !slices.Equal(pool.GetFinalizers(), []string{poolFinalizer}) {
		return pool, nil
	}
	pool.SetFinalizers(nil)
	_, err := p.copies.Update(ctx, pool, metav1.UpdateOptions{FieldManager: calicov1.Name})
	return nil, admin.IgnoreNotFound(err)
}

func (p pair) store(ctx context.Context, original, have *unstructured.Unstructured, crd types.UID) error {
	if err := p.checkTier(ctx, original, have); err != nil {
		return err
	}
	release, err := p.foundRelease(ctx, original, have)
	if err != nil {
		return err
	}
	want, err := calicov1.Desired(original, have, crd, release)
	switch {
	case err != nil:
		return err
	case calicov1.CopyKey(original) != p.id.String():
		return p.removeRenamed(ctx, have, original, crd)
	case have == nil:
		want, err = p.copies.Create(ctx, want, metav1.CreateOptions{FieldManager: calicov1.Name, FieldValidation: metav1.FieldValidationStrict})
	default:
		want, err = p.copies.Update(ctx, want, metav1.UpdateOptions{FieldManager: calicov1.Name, FieldValidation: metav1.FieldValidationStrict})
		if apierrors.IsNotFound(err) {
			return nil // the deletion's event queues the copy again
		}
	}
	if err == nil && (have == nil || have.GetGeneration() != want.GetGeneration()) {
		p.log.Info("object copied", "kind", want.GetKind(), "name", p.id.String())
	}
	return err
}

// removeRenamed removes a copy whose original has recorded another name, once the new copy exists.
func (p pair) removeRenamed(ctx context.Context, have, original *unstructured.Unstructured, crd types.UID) error {
	key := calicov1.CopyKey(original)
	if calicov1.RecordOf(controller.Cached[unstructured.Unstructured](p.kind.copies, key)).UID != original.GetUID() {
		return fmt.Errorf("the copy %s stays until the copy %s exists", p.id, key)
	}
	return p.remove(ctx, have, crd)
}

// remove applies calicov1.WithoutOriginal. It returns a calicov1.Doubt for a copy that must be reported.
func (p pair) remove(ctx context.Context, have *unstructured.Unstructured, crd types.UID) error {
	if !calicov1.IsMarked(have) {
		return nil
	}
	release, err := p.readRelease(ctx, have)
	if err != nil {
		return err
	}
	want, doubt := calicov1.WithoutOriginal(have, crd, release)
	if want == nil {
		err = p.copies.Delete(ctx, p.id.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: new(have.GetResourceVersion())}})
		if err == nil {
			p.log.Info("copy deleted", "kind", have.GetKind(), "name", p.id.String())
		}
		return admin.IgnoreNotFound(err)
	}
	if !calicov1.Equal(want.Object, have.Object) {
		if _, err := p.copies.Update(ctx, want, metav1.UpdateOptions{FieldManager: calicov1.Name}); err != nil {
			return admin.IgnoreNotFound(err)
		}
		p.log.Info("original is gone; its copy stays", "kind", have.GetKind(), "name", p.id.String(), "doubt", string(doubt))
	}
	if doubt != "" {
		return doubt
	}
	return nil
}

// crdUID returns the UID of the originals' CRD, or "" if that is deleted or being deleted.
func (p pair) crdUID(ctx context.Context) (types.UID, error) {
	crd, err := p.client.Metadata.Resource(calicov1.CRDs).Get(ctx, calicov1.CRDName(p.kind.Kind), metav1.GetOptions{})
	if err != nil || crd.DeletionTimestamp != nil {
		return "", admin.IgnoreNotFound(err)
	}
	return crd.UID, nil
}

// get returns nil for a missing object. A resource that is not served is an error (I4).
func get(ctx context.Context, api dynamic.ResourceInterface, name string) (*unstructured.Unstructured, error) {
	o, err := api.Get(ctx, name, metav1.GetOptions{})
	var status *apierrors.StatusError
	if apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) && errors.As(err, &status) &&
		status.ErrStatus.Details != nil && status.ErrStatus.Details.Name == name {
		return nil, nil
	}
	return o, err
}
