package uninstall

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// stateResources are written by Causeway. Applying old copies would overwrite the allocations of a new installation.
var stateResources = []string{"ipamblocks", "blockaffinities", "ipamhandles", "clusterinformations"}

// backup writes two new files. One has the configuration, ready for `kubectl apply`. The other has everything else
// that the run deletes or changes, except Secrets and pods that have a controller.
func (p *Plan) backup(context.Context) error {
	var config, state []any
	for _, c := range p.crds {
		for _, o := range c.items {
			switch {
			case c.resource.Resource == egress.Resource:
				config = append(config, withFixedAddresses(&o))
			case c.resource.Group == ownGroup.Group || slices.Contains(stateResources, c.resource.Resource):
				state = append(state, o.Object)
			default:
				config = append(config, applicable(withBackupMark(&o)))
			}
		}
	}
	for _, o := range p.objects {
		if o.GetKind() != "Secret" && o.GetKind() != "ConfigMap" {
			state = append(state, applicable(o.Unstructured))
		}
	}
	for _, svc := range p.services {
		svc.APIVersion, svc.Kind, svc.ManagedFields = "v1", "Service", nil
		state = append(state, svc)
	}
	for _, pod := range p.pods {
		if metav1.GetControllerOf(&pod) == nil {
			pod.APIVersion, pod.Kind, pod.ManagedFields = "v1", "Pod", nil
			state = append(state, pod)
		}
	}
	if len(p.values) > 0 {
		state = append(state, map[string]any{"helmValues": p.values})
	}
	if len(config)+len(state) == 0 {
		return nil
	}
	dir, err := filepath.Abs(p.cfg.BackupDir)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, "causeway-backup-"+time.Now().UTC().Format("20060102-150405.000"))
	if err := errors.Join(
		writeYAML(name+".yaml", "Causeway's configuration. To restore it, install Causeway and run kubectl apply -f on this file.", config),
		writeYAML(name+".state.yaml", "Causeway's installation and address allocations, for reference. Do not apply this file.", state),
	); err != nil {
		return fmt.Errorf("%w; choose another directory with --backup-dir", err)
	}
	p.progress.Backup = cmp.Or(p.progress.Backup, name+".yaml")
	p.logf("Saved the configuration to %s.yaml, and the other objects to %s.state.yaml", name, filepath.Base(name))
	return nil
}

// applicable returns o without the fields that the API server and controllers set.
func applicable(o *unstructured.Unstructured) map[string]any {
	out := o.DeepCopy().Object
	delete(out, "status")
	for _, field := range strings.Fields("uid resourceVersion generation creationTimestamp deletionTimestamp deletionGracePeriodSeconds managedFields finalizers ownerReferences") {
		unstructured.RemoveNestedField(out, "metadata", field)
	}
	return out
}

// withBackupMark marks a copy of an object of crd.projectcalico.org/v1, so that it is still deleted with its original
// after a restore.
func withBackupMark(o *unstructured.Unstructured) *unstructured.Unstructured {
	annotations := o.GetAnnotations()
	if annotations[takeover.CopyRecordAnnotation] == "" {
		return o
	}
	annotations[takeover.CopyBackupAnnotation] = "true"
	o = o.DeepCopy()
	o.SetAnnotations(annotations)
	return o
}

// withFixedAddresses returns an applicable EgressGateway that requests its present addresses, because firewalls outside
// the cluster depend on them. It leaves the spec alone if the status is older, or lacks a requested address.
func withFixedAddresses(o *unstructured.Unstructured) map[string]any {
	out := applicable(o)
	var g egress.EgressGateway
	if runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &g) != nil || len(g.Status.Addresses) == 0 ||
		!slices.ContainsFunc(g.Status.Conditions, func(c metav1.Condition) bool { return c.ObservedGeneration == g.Generation }) {
		return out
	}
	var present []string
	for _, a := range g.Status.Addresses {
		present = append(present, a.Address)
	}
	if spec, ok := out["spec"].(map[string]any); ok && !slices.ContainsFunc(g.Spec.Addresses, func(a string) bool { return !slices.Contains(present, a) }) {
		spec["addresses"] = present
	}
	return out
}

// writeYAML writes documents to a new file and syncs it.
func writeYAML(path, comment string, documents []any) error {
	text := bytes.NewBufferString("# " + comment + "\n")
	for _, d := range documents {
		data, err := yaml.Marshal(d)
		if err != nil {
			return err
		}
		text.WriteString("---\n")
		text.Write(data)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = text.WriteTo(f)
	return errors.Join(err, f.Sync(), f.Close())
}
