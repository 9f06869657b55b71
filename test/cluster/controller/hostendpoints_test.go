package controller_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

func (c *cluster) applyYAML(format string, args ...any) {
	c.Helper()
	_, err := apiserver.ApplyYAML(c.ctx, server.Config, fmt.Appendf(nil, format, args...))
	c.must(err)
}

func (c *cluster) patchNode(name, patch string) {
	c.Helper()
	_, err := c.Core.CoreV1().Nodes().Patch(c.ctx, name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	c.must(err)
}

func (c *cluster) setHostEndpoints(settings string) {
	c.Helper()
	c.applyYAML(`{apiVersion: projectcalico.org/v3, kind: KubeControllersConfiguration, metadata: {name: default}, spec: {controllers: {node: {hostEndpoint: %s}}}}`, settings)
}

func (c *cluster) hostEndpoints() kubeapi.Resource[*v3.HostEndpoint, *v3.HostEndpointList] {
	return kubeapi.NewResource[v3.HostEndpoint, v3.HostEndpointList](c.V3, "hostendpoints", "")
}

// hostEndpointsAre returns a check of all HostEndpoints, each as "NAME NODE INTERFACE [IPS] LABELS". A name that is a
// hash is written as "hash", and the label of automatic HostEndpoints as "auto".
func (c *cluster) hostEndpointsAre(want ...string) func() error {
	return func() error {
		list, err := c.hostEndpoints().List(c.ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var got []string
		for _, h := range list.Items {
			if len(h.Name) > 40 {
				h.Name = "hash"
			}
			line := fmt.Sprintln(h.Name, h.Spec.Node, h.Spec.InterfaceName, h.Spec.ExpectedIPs, metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: h.Labels}))
			got = append(got, strings.Replace(strings.TrimSpace(line), "projectcalico.org/created-by=calico-kube-controllers", "auto", 1))
		}
		return sameLines(got, want)
	}
}

// TestAutomaticHostEndpoints follows nodes and settings through their changes, beside objects of users.
func TestAutomaticHostEndpoints(t *testing.T) {
	c := newCluster(t)
	c.node("a", "192.0.2.1")
	c.node("own", "192.0.2.9")
	c.applyYAML(`{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: own-auto-hep}, spec: {node: own, interfaceName: eth0}}`)
	const users = "own-auto-hep own eth0 [] <none>"
	r := c.replica()
	c.ready(r)
	c.setHostEndpoints(`{autoCreate: Enabled}`)
	c.until(c.hostEndpointsAre(users, "a-auto-hep a * [192.0.2.1] auto"))

	c.patchNode("a", `{"metadata":{"labels":{"rack":"1"},"annotations":{"projectcalico.org/IPv4VXLANTunnelAddr":"10.244.0.1"}}}`)
	const defaultA = "a-auto-hep a * [10.244.0.1 192.0.2.1] auto,rack=1"
	c.until(c.hostEndpointsAre(users, defaultA))
	c.must(c.hostEndpoints().Delete(c.ctx, "a-auto-hep", metav1.DeleteOptions{}))
	c.until(c.hostEndpointsAre(users, defaultA))

	// The default HostEndpoint stays until its replacements exist.
	const templates = `{generateName: lan, interfaceCIDRs: [192.0.2.0/24], nodeSelector: "has(rack)", labels: {rack: lan}},
	  {generateName: up, interfacePattern: "^e", nodeSelector: "has(rack)", annotations: {note: uplink}}`
	c.setHostEndpoints(`{autoCreate: Enabled, createDefaultHostEndpoint: Disabled, templates: [` + templates + `]}`)
	const lan = "a-lan-auto-hep a  [192.0.2.1] auto,rack=lan"
	c.until(c.hostEndpointsAre(users, defaultA, lan))
	c.stays(300*time.Millisecond, c.hostEndpointsAre(users, defaultA, lan))
	c.patchNode("a", `{"metadata":{"annotations":{"projectcalico.org/Interfaces":
	  "[{\"name\":\"bond0\"},{\"name\":\"enP1s0\"},{\"name\":\"eth1\",\"addresses\":[\"198.51.100.1\"]}]"}}}`)
	const eth1, upperCase = "a-up-eth1-auto-hep a eth1 [198.51.100.1] auto,rack=1", "hash a enP1s0 [] auto,rack=1"
	c.until(c.hostEndpointsAre(users, lan, eth1, upperCase))
	h, err := c.hostEndpoints().Get(c.ctx, "a-up-eth1-auto-hep", metav1.GetOptions{})
	c.must(err)
	if h.Annotations["note"] != "uplink" || fmt.Sprint(h.Spec.Profiles) != "[projectcalico-default-allow]" {
		t.Errorf("annotations %v, profiles %v", h.Annotations, h.Spec.Profiles)
	}

	// A typo in a template is reported and deletes nothing.
	c.setHostEndpoints(`{autoCreate: Enabled, createDefaultHostEndpoint: Disabled, templates: [` + strings.Replace(templates, "^e", "^(e", 1) + `]}`)
	c.until(func() error {
		note, err := c.event("default", "InvalidTemplate", "default")
		if err == nil && !strings.Contains(note, "templates[1].interfacePattern") {
			t.Fatal(note)
		}
		return err
	})
	c.stays(300*time.Millisecond, c.hostEndpointsAre(users, lan, eth1, upperCase))

	// The default HostEndpoint of a new node has the name of another node's HostEndpoint.
	c.setHostEndpoints(`{autoCreate: Enabled, templates: [{generateName: lan, interfaceCIDRs: [192.0.2.0/24], nodeSelector: "has(rack)", labels: {rack: lan}}]}`)
	const withInterfaces = "a-auto-hep a * [10.244.0.1 192.0.2.1 198.51.100.1] auto,rack=1"
	c.until(c.hostEndpointsAre(users, withInterfaces, lan))
	c.node("a-lan", "192.0.2.2")
	const other = "a-lan-auto-hep a-lan * [192.0.2.2] auto"
	c.until(c.hostEndpointsAre(users, withInterfaces, other, "hash a  [192.0.2.1] auto,rack=lan"))

	c.must(c.Core.CoreV1().Nodes().Delete(c.ctx, "a", metav1.DeleteOptions{}))
	c.until(c.hostEndpointsAre(users, other))

	r.stop()
	c.setHostEndpoints(`{autoCreate: Disabled}`)
	c.ready(c.replica())
	c.until(c.hostEndpointsAre(users))
}

// TestCalicosHostEndpoints checks that objects of calico-kube-controllers 3.31 are adopted without a write.
func TestCalicosHostEndpoints(t *testing.T) {
	c := newCluster(t)
	c.node("a", "192.0.2.1")
	c.patchNode("a", `{"metadata":{"labels":{"rack":"1"},"annotations":{"projectcalico.org/IPv4Address":"192.0.2.1/24",
	  "projectcalico.org/IPv4IPIPTunnelAddr":"10.244.0.1", "projectcalico.org/labels":"{\"by\":\"calicoctl\",\"rack\":\"2\"}",
	  "projectcalico.org/Interfaces":"[{\"name\":\"eth1\",\"addresses\":[\"198.51.100.1\"]}]"}}}`)
	for name, spec := range map[string]string{
		"a-auto-hep":         `interfaceName: "*", expectedIPs: [192.0.2.1, 10.244.0.1, 198.51.100.1]`,
		"a-up-eth1-auto-hep": `interfaceName: eth1, expectedIPs: [198.51.100.1]`,
	} {
		c.applyYAML(`{apiVersion: projectcalico.org/v3, kind: HostEndpoint, spec: {node: a, profiles: [projectcalico-default-allow], %s},
		  metadata: {name: %s, labels: {rack: "1", by: calicoctl, projectcalico.org/created-by: calico-kube-controllers}}}`, spec, name)
	}
	versions := func() (out []string) {
		list, err := c.hostEndpoints().List(c.ctx, metav1.ListOptions{LabelSelector: "rack"})
		c.must(err)
		for _, h := range list.Items {
			out = append(out, h.Name+" "+h.ResourceVersion)
		}
		return out
	}
	before := versions()
	unchanged := func() error { return sameLines(versions(), before) }

	// A cluster of an earlier release may have imported them without the KubeControllersConfiguration.
	c.ready(c.replica())
	c.stays(500*time.Millisecond, unchanged)

	c.node("b", "192.0.2.2")
	c.setHostEndpoints(`{autoCreate: Enabled, templates: [{generateName: up, interfacePattern: eth}]}`)
	c.until(func() error {
		_, err := c.hostEndpoints().Get(c.ctx, "b-auto-hep", metav1.GetOptions{})
		return err
	})
	c.stays(300*time.Millisecond, unchanged)

	c.setHostEndpoints(`{autoCreate: Disabled}`)
	c.until(c.hostEndpointsAre())
}
