package controller_test

import (
	"fmt"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// TestDefaultConfigurations checks that the controller creates the same default configuration objects as Calico,
// reports the applied settings in runningConfig, and does not overwrite edits after a restart.
func TestDefaultConfigurations(t *testing.T) {
	c := newCluster(t)
	felix := kubeapi.NewResource[v3.FelixConfiguration, v3.FelixConfigurationList](c.V3, "felixconfigurations", "")
	strict := []byte(`{"spec":{"strictAffinity":true}}`)
	r := c.replica()
	c.until(func() error {
		_, err := felix.MergePatch(c.ctx, "default", []byte(`{"spec":{"natOutgoingExclusions":"IPPoolsAndHostIPs"}}`))
		return err
	})
	c.until(func() error {
		_, err := c.ipam.MergePatch(c.ctx, "default", strict)
		return err
	})
	running := func(create v3.Toggle, assign v3.AssignIPs) {
		t.Helper()
		c.until(func() error {
			k, err := c.kcc.Get(c.ctx, "default", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if k.Status == nil || k.Status.RunningConfig == nil {
				return fmt.Errorf("status %+v, want a runningConfig", k.Status)
			}
			s := k.Status.RunningConfig.Controllers
			if s.Node.HostEndpoint.AutoCreate != create || s.LoadBalancer.AssignIPs != assign {
				return fmt.Errorf("runningConfig has %+v and %+v", s.Node.HostEndpoint, s.LoadBalancer)
			}
			return nil
		})
	}
	running(v3.Disabled, v3.AllServices)
	_, err := c.kcc.MergePatch(c.ctx, "default", []byte(`{"spec":{"controllers":{"node":{"hostEndpoint":{"autoCreate":"Enabled"}},"loadBalancer":{"assignIPs":"RequestedServicesOnly"}}}}`))
	c.must(err)
	running(v3.Enabled, v3.RequestedServicesOnly)

	r.stop()
	c.ready(c.replica())
	running(v3.Enabled, v3.RequestedServicesOnly)
	i, err := c.ipam.Get(c.ctx, "default", metav1.GetOptions{})
	c.must(err)
	f, err := felix.Get(c.ctx, "default", metav1.GetOptions{})
	c.must(err)
	if !i.Spec.StrictAffinity || f.Spec.NATOutgoingExclusions == nil {
		t.Errorf("the patched fields were overwritten: %+v %+v", i.Spec, f.Spec)
	}
}

// TestDeletedFelixConfiguration checks that the controller does not end WireGuard's required mode with a new default object.
func TestDeletedFelixConfiguration(t *testing.T) {
	c := newCluster(t)
	felix := kubeapi.NewResource[v3.FelixConfiguration, v3.FelixConfigurationList](c.V3, "felixconfigurations", "")
	c.node("n1", "10.0.0.1")
	c.patchNode("n1", `{"metadata":{"annotations":{"projectcalico.org/WireguardPublicKey":"AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="}}}`)
	c.replica()
	c.until(func() error { // this object is created last
		_, err := c.kcc.Get(c.ctx, "default", metav1.GetOptions{})
		return err
	})
	if _, err := felix.Get(c.ctx, "default", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("FelixConfiguration default: %v, want NotFound", err)
	}
}

// TestTierInUse checks that a deleted tier remains until its last policy is deleted or moved to another tier.
func TestTierInUse(t *testing.T) {
	c := newCluster(t)
	policies := kubeapi.NewResource[v3.GlobalNetworkPolicy, v3.GlobalNetworkPolicyList](c.V3, "globalnetworkpolicies", "")
	local := kubeapi.NewResource[v3.NetworkPolicy, v3.NetworkPolicyList](c.V3, "networkpolicies", c.namespace)
	c.ready(c.replica())
	for _, name := range []string{"used", "empty"} {
		_, err := c.tiers.Create(c.ctx, &v3.Tier{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindTier}, ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
		c.must(err)
		c.until(func() error {
			tier, err := c.tiers.Get(c.ctx, name, metav1.GetOptions{})
			if err == nil && len(tier.Finalizers) == 0 {
				err = fmt.Errorf("tier %s has no finalizer", name)
			}
			return err
		})
	}
	for _, name := range []string{"first", "second"} {
		p := &v3.GlobalNetworkPolicy{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: "GlobalNetworkPolicy"}, ObjectMeta: metav1.ObjectMeta{Name: name}}
		p.Spec.Tier = "used"
		_, err := policies.Create(c.ctx, p, metav1.CreateOptions{})
		c.must(err)
	}
	p := &v3.NetworkPolicy{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: "NetworkPolicy"}, ObjectMeta: metav1.ObjectMeta{Name: "third", Namespace: c.namespace}}
	p.Spec.Tier = "used"
	_, err := local.Create(c.ctx, p, metav1.CreateOptions{})
	c.must(err)

	gone := func(name string) error {
		if _, err := c.tiers.Get(c.ctx, name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return fmt.Errorf("tier %s: %v, want NotFound", name, err) //nolint:errorlint // err may be nil
		}
		return nil
	}
	there := func() error {
		_, err := c.tiers.Get(c.ctx, "used", metav1.GetOptions{})
		return err
	}
	c.must(c.tiers.Delete(c.ctx, "empty", metav1.DeleteOptions{}))
	c.must(c.tiers.Delete(c.ctx, "used", metav1.DeleteOptions{}))
	c.until(func() error { return gone("empty") })
	c.until(func() error {
		_, err := c.event("default", "TierInUse", "used")
		return err
	})
	c.must(policies.Delete(c.ctx, "first", metav1.DeleteOptions{}))
	c.must(local.Delete(c.ctx, "third", metav1.DeleteOptions{}))
	c.stays(300*time.Millisecond, there)
	_, err = policies.MergePatch(c.ctx, "second", []byte(`{"spec":{"tier":"default"}}`))
	c.must(err)
	c.until(func() error { return gone("used") })
	c.must(policies.Delete(c.ctx, "second", metav1.DeleteOptions{}))
}
