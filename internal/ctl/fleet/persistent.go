package fleet

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// persistent returns a Place for each persistent address of the blocks.
func (f *Fleet) persistent(blocks []v3.IPAMBlock) []explain.Place {
	if f.cfg.Persistent == nil {
		return nil
	}
	return f.cfg.Persistent(blocks)
}

// followOwner names the owner of a pod's persistent addresses, and moves the Place to the owner's active pod.
func (f *Fleet) followOwner(ctx context.Context, pod *corev1.Pod, place explain.Place) (explain.Place, error) {
	controller := metav1.GetControllerOf(pod)
	machine := controller != nil && controller.Kind == "VirtualMachineInstance"
	if !machine && pod.Annotations[model.AnnotationPersistentAddresses] != "true" {
		return place, nil
	}
	active, err := f.findAddress(ctx, place.Addresses[0])
	if active.Owner != "" {
		place.Owner, place.Node, place.Absent = active.Owner, active.Node, active.Absent
	}
	return place, err
}

// findOwner resolves NAMESPACE/NAME of a virtual machine, or of a StatefulSet's replica without a pod.
func (f *Fleet) findOwner(ctx context.Context, name string) (explain.Place, error) {
	blocks, err := f.Blocks(ctx)
	if err != nil {
		return explain.Place{}, withRBACHint(err)
	}
	found := slices.DeleteFunc(f.persistent(blocks), func(p explain.Place) bool { return !strings.HasSuffix(p.Owner, " "+name) })
	if len(found) == 0 {
		return explain.Place{}, explain.ErrNotFound
	}
	out := found[0]
	for _, p := range found[1:] {
		if p.Owner == out.Owner {
			out.Addresses = append(out.Addresses, p.Addresses...)
		}
	}
	return out, nil
}
