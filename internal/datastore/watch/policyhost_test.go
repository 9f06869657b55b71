package watch

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/model"
)

// TestAutomaticHostEndpointObject checks that a node has one default HostEndpoint before, while and after the object exists.
func TestAutomaticHostEndpointObject(t *testing.T) {
	j := join(t, policyOptions)
	object := func(node string) model.Object {
		o := policyObject(t, "hep", autohep.Name(node), `{node: `+node+`, interfaceName: "*", expectedIPs: [192.0.2.1, 198.51.100.1]}`)
		o.SetLabels(map[string]string{labelCreatedBy: createdBy, "rack": "old", "by": "calicoctl"})
		checked := Check(o, policyOptions)
		j.Set(checked)
		return checked.Key
	}
	j.Set(Check(policyObject(t, "kcc", "default", `{controllers: {node: {hostEndpoint: {autoCreate: Enabled}}}}`), policyOptions))
	j.Set(nodeAt("n1", "192.0.2.1"))
	key := object("n1")
	// The Node changes while the controller is down.
	j.Set(nodeAt("n1", "192.0.2.7"))
	const labels = "kubernetes.io/hostname:n1 projectcalico.org/created-by:calico-kube-controllers rack:1]"
	j.want("HostEndpoint n1-auto-hep * [192.0.2.1 198.51.100.1 192.0.2.7] map[by:calicoctl " + labels)
	j.Remove(key)
	j.want("HostEndpoint n1-auto-hep * [192.0.2.7] map[" + labels)
	j.Remove(model.Object{Kind: KindNode, Name: "n1"})

	long := strings.Repeat("n", 250)
	j.Set(nodeAt(long, "192.0.2.1"))
	key = object(long)
	j.want("HostEndpoint " + key.Name + "  [192.0.2.1 198.51.100.1] map[by:calicoctl projectcalico.org/created-by:calico-kube-controllers rack:old]")
	j.Remove(key)
	j.want("HostEndpoint " + long + "-auto-hep  [192.0.2.1] map[" + strings.Replace(labels, "n1", long, 1))
}

func TestTemplatesNeedKubernetes(t *testing.T) {
	kcc := policyObject(t, "kcc", "default", `{controllers: {node: {hostEndpoint: {autoCreate: Enabled, templates: [{generateName: up, interfacePattern: eth}]}}}}`)
	for kubernetes, want := range map[bool]int{true: 0, false: 1} {
		if o := Check(kcc, Options{Node: "n1", NamespaceLabels: kubernetes, Policy: true}); !o.Valid() || len(o.Problems) != want {
			t.Errorf("Kubernetes %v: problems %v", kubernetes, o.Problems)
		}
	}
}
