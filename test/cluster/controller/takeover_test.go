package controller_test

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/ipam"
	ipamcontroller "github.com/causeway-net/causeway/ipam/controller"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

func (c *calicoCluster) setStage(stage takeover.Stage) {
	c.Helper()
	state := takeover.State{Stage: stage, Calico: takeover.Calico{Version: "v3.31.2"}}
	c.applyYAML(`{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: %s}, data: {%s: %q}}`,
		takeover.ConfigMap, c.namespace, takeover.StateKey, state.Data()[takeover.StateKey])
}

// copyObject creates Causeway's form of one of Calico's stored objects, as `takeover finish` does.
func (c *calicoCluster) copyObject(format string, args ...any) {
	c.Helper()
	text, err := yaml.YAMLToJSON(fmt.Appendf(nil, "apiVersion: crd.projectcalico.org/v1\n"+format, args...))
	c.must(err)
	stored := &unstructured.Unstructured{}
	c.must(stored.UnmarshalJSON(text))
	converted, err := convert.ToV3(stored)
	c.must(err)
	text, err = converted.MarshalJSON()
	c.must(err)
	_, err = apiserver.ApplyYAML(c.ctx, server.Config, text)
	c.must(err)
}

// nothingCreated returns an error if one of the normal loops has created an object.
func (c *calicoCluster) nothingCreated() error {
	for _, resource := range []string{"clusterinformations", "ipamconfigurations", "ippools", "tiers"} {
		list, err := c.dynamic.Resource(v3.SchemeGroupVersion.WithResource(resource)).List(c.ctx, metav1.ListOptions{})
		if err != nil || len(list.Items) > 0 {
			return errors.Join(err, fmt.Errorf("%s were created", resource))
		}
	}
	return nil
}

func withTakeover(cfg *replicaConfig) {
	cfg.takeover = true
	cfg.ipam.Defaults = ipamcontroller.Defaults{V4: ipamcontroller.PoolOptions{CIDR: "10.99.0.0/16"}}
}

// TestTakeoverStages runs one replica through all stages.
func TestTakeoverStages(t *testing.T) {
	c := newCalicoCluster(t)
	c.takenNode("taken")
	c.calicoBlock("10.0.0.0/30", "host:taken", "net.a@taken", "net_b@gone-taken") // net_b is no object name, so the mirror skips it
	c.calicoBlock("10.0.0.4/30", "host:gone-taken", ipam.StashPrefix+"gone-taken@gone-taken")
	c.calicoBlock("10.0.0.8/30", "host:gone-calico", "net.c@gone-calico")
	c.calicoBlock("10.0.0.12/30", "virtual:load-balancer")
	blocksAre := func(want ...string) func() error {
		return func() error {
			list, err := c.calico("ipamblocks").List(c.ctx, metav1.ListOptions{})
			if err != nil {
				return err
			}
			var got []string
			for _, b := range list.Items {
				spec := b.Object["spec"].(map[string]any)
				got = append(got, fmt.Sprint(spec["affinity"], " ", spec["allocations"], " ", spec["sequenceNumber"]))
			}
			return sameLines(got, want)
		}
	}
	r := c.replica(withTakeover)
	unread := func() error {
		if err := r.Ready(); err == nil || !strings.Contains(err.Error(), takeover.ConfigMap) {
			return errors.Join(errors.New("readiness does not name the missing ConfigMap"), err)
		}
		return errors.Join(c.nothingCreated(), c.mirrored()())
	}
	c.until(unread)
	c.stays(200*time.Millisecond, unread)

	// The sweeper leaves Calico's deleted node and its empty LoadBalancer block to calico-kube-controllers.
	c.setStage(takeover.Open)
	c.ready(r)
	swept := blocksAre("host:taken [0 <nil> <nil> <nil>] 1798278282407697042",
		"host:gone-calico [0 <nil> <nil> <nil>] 1798278282407697041", "virtual:load-balancer [<nil> <nil> <nil> <nil>] 1798278282407697041")
	c.until(swept)
	mirrored := c.mirrored("taken-10-0-0-0-30 confirmed", "net.a map[10.0.0.0/30:1]", "gone-calico-10-0-0-8-30 confirmed", "net.c map[10.0.0.8/30:1]")
	c.until(mirrored)
	c.must(errors.Join(swept(), c.nothingCreated()))
	secrets := c.Core.CoreV1().Secrets(c.namespace)
	c.must(secrets.Delete(c.ctx, announce.SecretName, metav1.DeleteOptions{}))

	// The key is created again as soon as the loops of the next stage run.
	c.setStage(takeover.Finishing)
	c.until(func() error { _, err := secrets.Get(c.ctx, announce.SecretName, metav1.GetOptions{}); return err })
	c.calicoBlock("10.0.0.16/30", "host:taken", "net.late@taken")
	c.must(c.Core.CoreV1().ConfigMaps(c.namespace).Delete(c.ctx, takeover.ConfigMap, metav1.DeleteOptions{}))
	c.stays(500*time.Millisecond, func() error { return errors.Join(mirrored(), c.nothingCreated(), r.Ready()) })

	// The objects of Calico 3.31, with a LoadBalancer address in the third slot of its block.
	svc := c.service("web")
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.2"}}
	_, err := c.Core.CoreV1().Services(c.namespace).UpdateStatus(c.ctx, svc, metav1.UpdateOptions{})
	c.must(err)
	sum := sha256.Sum256([]byte("web-" + c.namespace + "-" + string(svc.UID)))
	handle := "lb-" + strings.NewReplacer("-", "", "_", "").Replace(base64.RawURLEncoding.EncodeToString(sum[:]))
	c.copyObject(`kind: IPAMBlock
metadata: {name: 198-51-100-0-30}
spec: {cidr: 198.51.100.0/30, affinity: "virtual:load-balancer", allocations: [null, null, 0, null], unallocated: [3, 0, 1], deleted: false,
  strictAffinity: false, sequenceNumber: 1798278282407697041, sequenceNumberForAllocation: {"2": 1798278282407697040},
  attributes: [{handle_id: %s, secondary: {service: web, namespace: %s, type: LoadBalancer, timestamp: "2026-01-02 03:04:05.6 +0000 UTC"}}]}`, handle, c.namespace)
	c.copyObject("kind: IPPool\nmetadata: {name: pods}\nspec: {cidr: 10.0.0.0/24, blockSize: 30, allowedUses: [Workload, Tunnel], nodeSelector: all()}")
	c.copyObject("kind: IPPool\nmetadata: {name: lb}\nspec: {cidr: 198.51.100.0/24, blockSize: 30, allowedUses: [LoadBalancer], assignmentMode: Automatic, nodeSelector: all()}")
	c.copyObject("kind: ClusterInformation\nmetadata: {name: default}\nspec: {clusterGUID: bfffc565, clusterType: \"typha,kdd,k8s,operator,bgp\", calicoVersion: v3.31.2, datastoreReady: true}")
	c.copyObject("kind: Tier\nmetadata: {name: default}\nspec: {order: 1000000, defaultAction: Deny}")
	c.copyObject("kind: Tier\nmetadata: {name: adminnetworkpolicy}\nspec: {order: 1000, defaultAction: Pass}")
	block, err := c.blocks.Get(c.ctx, "198-51-100-0-30", metav1.GetOptions{})
	c.must(err)

	c.setStage(takeover.Finished)
	c.until(func() error {
		info, err := c.info.Get(c.ctx, "default", metav1.GetOptions{})
		if err == nil && (info.Annotations["causeway-net.github.io/default-pools"] != "found: pods" || info.Spec.ClusterGUID != "bfffc565") {
			return fmt.Errorf("ClusterInformation: %v, %+v", info.Annotations, info.Spec)
		}
		return err
	})
	c.ready(r)
	c.stays(300*time.Millisecond, func() error {
		now, err := c.blocks.Get(c.ctx, block.Name, metav1.GetOptions{})
		if err == nil && (!slices.Equal(now.Spec.Unallocated, block.Spec.Unallocated) || *now.Spec.Attributes[0].HandleID != handle) {
			return fmt.Errorf("the block was changed: %+v", now.Spec)
		}
		return errors.Join(err, c.showing("web", "198.51.100.2"))
	})
	c.service("new")
	c.holders(map[string]string{"198.51.100.2": "web", "198.51.100.3": "new"})
	c.deleteService("web")
	c.holders(map[string]string{"198.51.100.3": "new"})
	if note, err := c.event("default", "NotInForce", "adminnetworkpolicy"); err == nil {
		t.Errorf("Calico's tier is reported: %s", note)
	}
}

// TestTakeoverFlagAfterFinish starts a replica with the flag when the ConfigMap and Calico's CRDs are gone.
func TestTakeoverFlagAfterFinish(t *testing.T) {
	c := newCalicoCluster(t)
	const crd = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/ipamblocks.crd.projectcalico.org"
	c.must(c.V3.Delete().AbsPath(crd).Do(c.ctx).Error())
	c.until(func() error {
		if c.V3.Get().AbsPath(crd).Do(c.ctx).Error() == nil {
			return errors.New("the CRD still exists")
		}
		return nil
	})
	c.ready(c.replica(func(cfg *replicaConfig) { cfg.takeover = true }))
	_, err := c.tiers.Get(c.ctx, "default", metav1.GetOptions{})
	c.must(err)
}
