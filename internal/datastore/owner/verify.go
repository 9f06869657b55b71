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

// Verified is the result of a claim. The zero value means ordinary addresses.
type Verified struct {
	Owner           model.AddressOwner
	MigrationTarget bool
}

// Verify checks a pod's claim with consistent reads. After an error the pod must get no address.
func (c *Claim) Verify(ctx context.Context, api *kubeapi.Clients, pod Pod, cfg model.IPAMConfig) (Verified, error) {
	if err := checkAnnotation(c.Annotation); err != nil {
		return Verified{}, err
	}
	switch {
	case c.Annotation == "false":
		return Verified{}, nil
	case c.Kind == model.KindStatefulSet:
		return c.verifyReplica(ctx, api, pod)
	case c.Kind != model.KindVirtualMachine:
		// A pod that was restored from a backup waits here until its StatefulSet adopts it.
		return Verified{}, fmt.Errorf("no StatefulSet or VirtualMachineInstance controls the pod; remove its annotation %s", model.AnnotationPersistentAddresses)
	case !cfg.NoVMPersistence:
		return c.verifyMachine(ctx, api, pod)
	case c.MigrationUID != "":
		return Verified{}, errors.New("live migration needs spec.kubeVirtVMAddressPersistence: Enabled in the IPAMConfiguration default; " +
			"to migrate with a new address, annotate the VirtualMachineInstance with " + model.AnnotationPersistentAddresses + "=false")
	}
	return Verified{}, nil
}

func checkAnnotation(value string) error {
	if value == "" || value == "true" || value == "false" {
		return nil
	}
	return fmt.Errorf(`the annotation %s is %.40q; set it to "true" or "false" in the pod's template`, model.AnnotationPersistentAddresses, value)
}

func (c *Claim) verifyReplica(ctx context.Context, api *kubeapi.Clients, pod Pod) (Verified, error) {
	object := "StatefulSet " + pod.Namespace + "/" + c.Name
	if name, _, ok := splitReplica(pod.Name); !ok || name != c.Name {
		return Verified{}, fmt.Errorf("the pod's name is not that of a replica of %s; delete the pod", object)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	set, err := api.Core.AppsV1().StatefulSets(pod.Namespace).Get(ctx, c.Name, metav1.GetOptions{})
	if err != nil {
		return Verified{}, fmt.Errorf("cannot read %s: %w", object, err)
	}
	if string(set.UID) != c.UID {
		return Verified{}, fmt.Errorf("%s has another UID than in the pod's metadata.ownerReferences; delete the pod", object)
	}
	value := set.Spec.Template.Annotations[model.AnnotationPersistentAddresses]
	if err := checkAnnotation(value); err != nil {
		return Verified{}, fmt.Errorf("%s: %w", object, err)
	}
	if value != "true" { // the pod is of an earlier revision
		return Verified{}, nil
	}
	return Verified{Owner: model.AddressOwner{Kind: c.Kind, Name: c.Name, UID: c.UID}}, nil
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
func (c *Claim) verifyMachine(ctx context.Context, api *kubeapi.Clients, pod Pod) (Verified, error) {
	owner := model.AddressOwner{Kind: c.Kind, Name: c.Name, UID: c.UID, MigrationUID: c.MigrationUID}
	m := newMachine(pod, owner)
	if c.MigrationUID != "" {
		if _, err := m.readMigrations(ctx, api); err != nil {
			return Verified{}, err
		}
	}
	if err := m.readInstance(ctx, api); err != nil {
		return Verified{}, err
	}
	if m.instance == nil || m.instance.ended {
		return Verified{}, fmt.Errorf("%s with the UID in the pod's metadata.ownerReferences has ended or does not exist; delete the pod", m)
	}
	owner.MachineUID = m.instance.machineUID
	arrival := m.migrations[c.MigrationUID]
	if arrival.targetPod != "" && arrival.targetPod != pod.Name {
		return Verified{}, fmt.Errorf("the migration in the pod's label %s has the target %s; delete this pod", labelMigration, arrival.targetPod)
	}
	location := m.location()
	if location != model.LocationHere && location != model.LocationArriving {
		return Verified{}, fmt.Errorf("%s neither runs in the pod nor migrates to it; delete the pod", m)
	}
	// A received guest has no source pod with this instance's addresses.
	return Verified{Owner: owner, MigrationTarget: location == model.LocationArriving && !arrival.received}, nil
}
