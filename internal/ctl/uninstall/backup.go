package uninstall

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// stateResources are written by Causeway. Applying old copies would overwrite the allocations of a new installation.
var stateResources = []string{"ipamblocks", "blockaffinities", "ipamhandles", "clusterinformations"}

// restoreOrder ranks the kinds that other objects depend on before the rest, which has the rank 0. HostEndpoints, also
// the automatic ones, come last: without their policies they would close the nodes.
var restoreOrder = map[string]int{
	"tiers": -1, "globalnetworksets": -1, "networksets": -1, "bgpfilters": -1, "bfdconfigurations": -1, "ipreservations": -2, "ippools": -1,
	"hostendpoints": 1, "kubecontrollersconfigurations": 1,
}

const restoreComment = "Causeway's configuration. To restore it, run kubectl apply --server-side --force-conflicts -f on this file."

// Backup is a List of the objects that users configure, in the order for a restore.
type Backup struct {
	metav1.TypeMeta
	Items []any `json:"items"`
}

// ReadBackup reads the objects that an uninstall would save for a restore.
func ReadBackup(ctx context.Context, api *rest.Config) (*Backup, error) {
	client, err := admin.NewClient(api)
	if err != nil {
		return nil, err
	}
	p := &Plan{client: client, core: client.Core}
	for _, find := range []func(context.Context) error{p.findCalico, p.findCRDs} {
		if err := find(ctx); err != nil {
			return nil, fmt.Errorf("read the cluster: %w", err)
		}
	}
	// An incomplete backup must not look like a success.
	switch {
	case len(p.foreignCRDs) > 0:
		return nil, fmt.Errorf("these CRDs are not Causeway's: %s; for Calico's objects, use `kubectl causeway export`", abbreviate(p.foreignCRDs))
	case p.shared || !slices.ContainsFunc(p.crds, func(c crd) bool { return c.resource.Group == v3.GroupName }):
		return nil, errors.New("the cluster does not have Causeway's CRDs; for Calico's objects, use `kubectl causeway export`")
	}
	config, _ := p.sortObjects()
	return &Backup{APIVersion: "v1", Kind: "List", Items: config}, nil
}

// Write writes the objects as YAML documents.
func (b *Backup) Write(w io.Writer) error { return encodeYAML(w, restoreComment, b.Items) }

// sortObjects splits the objects of the CRDs into those that users configure and those that Causeway writes.
func (p *Plan) sortObjects() (config, state []any) {
	config = []any{} // in JSON, not null
	crds := slices.Clone(p.crds)
	slices.SortStableFunc(crds, func(a, b crd) int { return restoreOrder[a.resource.Resource] - restoreOrder[b.resource.Resource] })
	for _, c := range crds {
		for _, o := range c.items {
			switch {
			case c.resource.Resource == egress.Resource:
				config = append(config, withFixedAddresses(&o))
			case c.resource.Group != v3.GroupName || slices.Contains(stateResources, c.resource.Resource):
				state = append(state, o.Object)
			case c.resource.Resource == "hostendpoints" && autohep.Automatic(o.GetName(), o.GetLabels()):
				state = append(state, o.Object)
			default:
				config = append(config, applicable(withBackupMark(&o)))
			}
		}
	}
	return config, state
}

// backup writes two new files. One has the configuration, ready for `kubectl apply`. The other has everything else
// that the run deletes or changes, except Secrets and pods that have a controller.
func (p *Plan) backup(context.Context) error {
	config, state := p.sortObjects()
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
		writeYAML(name+".yaml", restoreComment, config),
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
	for field := range strings.FieldsSeq("uid resourceVersion generation creationTimestamp deletionTimestamp deletionGracePeriodSeconds managedFields finalizers ownerReferences") {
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
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(encodeYAML(f, comment, documents), f.Sync(), f.Close())
}

// encodeYAML writes a comment and documents. It writes nothing if a document cannot be encoded.
func encodeYAML(w io.Writer, comment string, documents []any) error {
	text := bytes.NewBufferString("# " + comment + "\n")
	for _, d := range documents {
		data, err := yaml.Marshal(d)
		if err != nil {
			return err
		}
		text.WriteString("---\n")
		text.Write(data)
	}
	_, err := text.WriteTo(w)
	return err
}
