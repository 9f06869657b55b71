package controller_test

import (
	"errors"
	"fmt"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// serverSideApply applies a spec as `kubectl apply --server-side` does, without --force-conflicts.
func (c *cluster) serverSideApply(resource, kind, name, spec string, dryRun ...string) error {
	body := fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: %s, metadata: {name: %s}, spec: %s}", kind, name, spec)
	_, err := c.Dynamic.Resource(v3.SchemeGroupVersion.WithResource(resource)).
		Patch(c.ctx, name, types.ApplyPatchType, []byte(body), metav1.PatchOptions{FieldManager: "kubectl", DryRun: dryRun})
	return err
}

// TestApplyToDefaults checks that a server-side apply can change each field of the controller's default objects. It
// cannot change a field that a user has set.
func TestApplyToDefaults(t *testing.T) {
	c := newCluster(t)
	c.kubeadm("10.244.0.0/16")
	// An earlier release created this object. The API server took the manager's name from the user agent.
	_, err := c.ipam.Create(c.ctx, &v3.IPAMConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{FieldManager: "causeway-controller"})
	c.must(err)
	_, err = c.ipam.MergePatch(c.ctx, "default", []byte(`{"spec":{"maxBlocksPerHost":7}}`))
	c.must(err)
	c.ready(c.replica(defaults))

	for _, o := range []struct{ resource, kind, name, spec string }{
		{"ippools", v3.KindIPPool, "default-ipv4-ippool", "{cidr: 10.244.0.0/16, natOutgoing: false, vxlanMode: Always, allowedUses: [Workload]}"},
		{"ipamconfigurations", v3.KindIPAMConfiguration, "default", "{strictAffinity: true}"},
		{"bgpconfigurations", v3.KindBGPConfiguration, "default", "{nodeToNodeMeshEnabled: false, logSeverityScreen: Debug}"},
		{"felixconfigurations", v3.KindFelixConfiguration, "default", "{logSeverityScreen: Debug}"},
		{"kubecontrollersconfigurations", v3.KindKubeControllersConfiguration, "default", "{controllers: {node: {hostEndpoint: {autoCreate: Enabled}}}}"},
	} {
		c.until(func() error {
			_, missing := c.Metadata.Resource(v3.SchemeGroupVersion.WithResource(o.resource)).Get(c.ctx, o.name, metav1.GetOptions{})
			return errors.Join(missing, c.serverSideApply(o.resource, o.kind, o.name, o.spec, metav1.DryRunAll))
		})
	}
	if err := c.serverSideApply("ipamconfigurations", v3.KindIPAMConfiguration, "default", "{maxBlocksPerHost: 8}"); !apierrors.IsConflict(err) {
		t.Errorf("a change of another user's field: %v, want a conflict", err)
	}
}

// TestSkippedDefaults checks that the controller leaves the creation of a configuration to another tool.
func TestSkippedDefaults(t *testing.T) {
	c := newCluster(t)
	c.replica(func(cfg *replicaConfig) { cfg.configurations.Skip = []string{v3.KindIPAMConfiguration} })
	c.until(func() error { // this object is created last
		_, err := c.kcc.Get(c.ctx, "default", metav1.GetOptions{})
		return err
	})
	if _, err := c.ipam.Get(c.ctx, "default", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("IPAMConfiguration default: %v, want NotFound", err)
	}
}
