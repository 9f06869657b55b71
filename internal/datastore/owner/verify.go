package owner

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

const requestTimeout = 10 * time.Second

// Pod identifies a pod and its node.
type Pod struct{ Namespace, Name, Node string }

// Verify checks a pod's claim with consistent reads. After an error the pod must get no address.
func (c *Claim) Verify(ctx context.Context, api *kubeapi.Clients, pod Pod, cfg model.IPAMConfig) (model.Persistence, error) {
	if err := checkAnnotation(c.Annotation); err != nil {
		return model.Persistence{}, err
	}
	switch {
	case c.Annotation == "false":
		return model.Persistence{}, nil
	case c.Kind == model.KindStatefulSet:
		return c.verifyReplica(ctx, api, pod)
	case c.Kind != model.KindVirtualMachine:
		// A pod that was restored from a backup waits here until its StatefulSet adopts it.
		return model.Persistence{}, fmt.Errorf("no StatefulSet or VirtualMachineInstance controls the pod; remove its annotation %s", model.AnnotationPersistentAddresses)
	case !cfg.NoVMPersistence:
		return c.verifyMachine(ctx, api, pod)
	case c.MigrationUID == "":
		return model.Persistence{}, nil
	}
	verified, err := c.verifyMachine(ctx, api, pod)
	if verified.MigrationTarget && !verified.PrivateGuest {
		return model.Persistence{}, errors.New("live migration needs spec.kubeVirtVMAddressPersistence: Enabled in the IPAMConfiguration default; " +
			"to migrate with a new address, annotate the VirtualMachineInstance with " + model.AnnotationPersistentAddresses + "=false")
	}
	return model.Persistence{NoGuest: verified.NoGuest}, err
}

func checkAnnotation(value string) error {
	if value == "" || value == "true" || value == "false" {
		return nil
	}
	return fmt.Errorf(`the annotation %s is %.40q; set it to "true" or "false" in the pod's template`, model.AnnotationPersistentAddresses, value)
}

func (c *Claim) verifyReplica(ctx context.Context, api *kubeapi.Clients, pod Pod) (model.Persistence, error) {
	object := "StatefulSet " + pod.Namespace + "/" + c.Name
	if name, _, ok := splitReplica(pod.Name); !ok || name != c.Name {
		return model.Persistence{}, fmt.Errorf("the pod's name is not that of a replica of %s; delete the pod", object)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	set, err := api.Core.AppsV1().StatefulSets(pod.Namespace).Get(ctx, c.Name, metav1.GetOptions{})
	if err != nil {
		return model.Persistence{}, fmt.Errorf("cannot read %s: %w", object, err)
	}
	if string(set.UID) != c.UID {
		return model.Persistence{}, fmt.Errorf("%s has another UID than in the pod's metadata.ownerReferences; delete the pod", object)
	}
	value := set.Spec.Template.Annotations[model.AnnotationPersistentAddresses]
	if err := checkAnnotation(value); err != nil {
		return model.Persistence{}, fmt.Errorf("%s: %w", object, err)
	}
	if value != "true" { // the pod is of an earlier revision
		return model.Persistence{}, nil
	}
	return model.Persistence{Owner: model.AddressOwner{Kind: c.Kind, Name: c.Name, UID: c.UID}, Required: true}, nil
}

// splitReplica splits a pod's name into its StatefulSet's name and its ordinal.
func splitReplica(pod string) (set string, ordinal int, ok bool) {
	dash := strings.LastIndexByte(pod, '-')
	ordinal, err := strconv.Atoi(pod[dash+1:])
	if dash < 1 || err != nil || strconv.Itoa(ordinal) != pod[dash+1:] {
		return "", 0, false
	}
	return pod[:dash], ordinal, true
}

// verifyMachine does not read status.activePods, because virt-controller copies it from the pods' ownerReferences.
func (c *Claim) verifyMachine(ctx context.Context, api *kubeapi.Clients, pod Pod) (model.Persistence, error) {
	owner := model.AddressOwner{Kind: c.Kind, Name: c.Name, UID: c.UID, MigrationUID: c.MigrationUID}
	m := newMachine(pod, owner)
	if c.MigrationUID != "" {
		if _, err := m.readMigrations(ctx, api); err != nil {
			return model.Persistence{}, err
		}
	}
	if err := m.readInstance(ctx, api); err != nil {
		return model.Persistence{}, err
	}
	if m.instance == nil || m.instance.ended {
		return withoutGuest("%s has ended or does not exist", m), nil
	}
	owner.MachineUID = m.instance.machineUID
	arrival := m.migrations[c.MigrationUID]
	if arrival.targetPod != "" && arrival.targetPod != pod.Name {
		return withoutGuest("the migration in the pod's label %s has the target %s", labelMigration, arrival.targetPod), nil
	}
	location := m.location()
	if location != model.LocationHere && location != model.LocationArriving {
		return withoutGuest("%s neither runs in the pod nor migrates to it", m), nil
	}
	return model.Persistence{
		Owner:           owner,
		MigrationTarget: location == model.LocationArriving,
		PrivateGuest:    m.instance.privateGuest,
		Required:        c.Annotation == "true",
	}, nil
}

// withoutGuest is the result for a pod such as the target of a cancelled migration. It must start, because KubeVirt
// begins no other migration until the pod has run and ended.
func withoutGuest(format string, args ...any) model.Persistence {
	return model.Persistence{NoGuest: true, Declined: fmt.Sprintf(format, args...)}
}
