package rollout_test

import (
	"fmt"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// agentConfig has the token that the kubelet gives to the agent's pod on a node.
func (s *simulation) agentConfig(t *testing.T, node string) *rest.Config {
	t.Helper()
	pod, err := s.core.CoreV1().Pods("kube-system").Get(t.Context(), node, metav1.GetOptions{})
	must(t, err)
	token, err := s.core.CoreV1().ServiceAccounts("kube-system").CreateToken(t.Context(), "causeway-agent", &authenticationv1.TokenRequest{
		Spec: authenticationv1.TokenRequestSpec{BoundObjectRef: &authenticationv1.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: node, UID: pod.UID}},
	}, metav1.CreateOptions{})
	must(t, err)
	api := rest.AnonymousClientConfig(config)
	api.BearerToken = token.Status.Token
	return api
}

// calicoBlock is a block in Calico's form, with one address of holder.
func calicoBlock(n int, owner, holder string, deleted bool, metadata string) string {
	return fmt.Sprintf(`
apiVersion: crd.projectcalico.org/v1
kind: IPAMBlock
metadata: {name: 10-2-%[1]d-0-31, annotations: {projectcalico.org/metadata: '{"creationTimestamp":null}'}, %[5]s}
spec:
  cidr: 10.2.%[1]d.0/31
  affinity: host:%[2]s
  allocations: [0, null]
  unallocated: [1]
  attributes: [{handle_id: k8s-pod-network.1, secondary: {node: %[3]q}}]
  deleted: %[4]v
  strictAffinity: false
  sequenceNumber: 1798278282407697040
`, n, owner, holder, deleted, metadata)
}

// TestAdmission writes with the token of node b's agent, under the rights and policies that start installs.
func TestAdmission(t *testing.T) {
	ctx, s := t.Context(), started(t)
	objects := []string{calicoBlock(1, "b", "b", false, ""), calicoBlock(2, "c", "c", false, ""), calicoBlock(3, "c", "c", true, ""), calicoBlock(4, "b", "c", false, "")}
	for _, node := range []string{"b", "c"} {
		objects = append(objects, fmt.Sprintf("apiVersion: crd.projectcalico.org/v1\nkind: CalicoNodeStatus\nmetadata: {name: %s}\nspec: {node: %[1]s}\n", node))
		_, err := s.core.CoreV1().Pods("calico-system").Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "on-" + node},
			Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: "image"}}},
		}, metav1.CreateOptions{})
		must(t, err)
	}
	_, err := apiserver.ApplyYAML(ctx, config, []byte(strings.Join(objects, "---\n")))
	must(t, err)

	const blocks, statuses, pods = "/apis/crd.projectcalico.org/v1/ipamblocks/", "/apis/crd.projectcalico.org/v1/caliconodestatuses/", "/api/v1/namespaces/calico-system/pods/"
	stored := func(n int, owner, holder string, deleted bool) string {
		var o metav1.PartialObjectMetadata
		must(t, yaml.Unmarshal([]byte(s.get(t, fmt.Sprintf("%s10-2-%d-0-31", blocks, n))), &o))
		return calicoBlock(n, owner, holder, deleted, fmt.Sprintf("resourceVersion: %q", o.ResourceVersion))
	}
	borrow := strings.NewReplacer("[0, null]", "[0, 1]", "unallocated: [1]", "unallocated: []", "}}]", "}}, {handle_id: h, secondary: {node: b}}]", "7040", "7041")
	report := "metadata: {annotations: {" + takeover.StatusAnnotation + ": '{}'}}"
	annotations := "metadata: {annotations: {cni.projectcalico.org/podIP: 10.2.1.0/32, cni.projectcalico.org/podIPs: 10.2.1.0/32, cni.projectcalico.org/containerID: x}}"

	agent := kubernetes.NewForConfigOrDie(s.agentConfig(t, "b")).CoreV1().RESTClient()
	for _, c := range []struct{ verb, path, body, refusal string }{
		{"PATCH", "/api/v1/nodes/c", report, "and no other"},
		{"PATCH", "/api/v1/nodes/b", report, ""},
		{"PATCH", "/api/v1/nodes/b", "metadata: {labels: {" + takeover.Label + ": take}}", "may not change labels"},
		{"PATCH", "/api/v1/namespaces/kube-system/configmaps/" + takeover.ConfigMap, "data: null", "cannot patch"},

		{"PATCH", pods + "on-c/status", annotations, "and no others"},
		{"PATCH", pods + "on-b/status", annotations, ""},
		{"PATCH", pods + "on-b/status", "metadata: {annotations: {cni.projectcalico.org/ipAddrs: x}}", "nothing else of a pod"},
		{"PATCH", pods + "on-b/status", "metadata: {labels: {role: admin}}", "nothing else of a pod"},
		{"PATCH", pods + "on-b/status", "status: {podIP: 10.2.1.9}", "nothing else of a pod"},

		{"POST", blocks, calicoBlock(5, "c", "b", false, ""), "its own node only"},
		{"POST", blocks, calicoBlock(5, "b", "b", false, ""), ""},
		{"PUT", blocks + "10-2-2-0-31", borrow.Replace(stored(2, "c", "c", false)), ""},
		{"PUT", blocks + "10-2-2-0-31", stored(2, "c", "b", false), "free or attributed to its own node"},
		{"PUT", blocks + "10-2-2-0-31", stored(2, "b", "c", false), "may not change the owner"},
		{"PUT", blocks + "10-2-1-0-31", stored(1, "b", "b", true), ""},
		{"PUT", blocks + "10-2-2-0-31", stored(2, "c", "c", true), "may not mark"},
		{"PUT", blocks + "10-2-4-0-31", stored(4, "b", "c", true), "may not mark"},
		{"PUT", blocks + "10-2-3-0-31", borrow.Replace(stored(3, "c", "c", true)), "marked as deleted cannot change"},
		{"DELETE", blocks + "10-2-1-0-31", "", ""},
		{"DELETE", blocks + "10-2-2-0-31", "", "another node's block"},
		{"DELETE", blocks + "10-2-3-0-31", "", ""},
		{"DELETE", blocks + "10-2-4-0-31", "", "addresses of another node"},

		{"PATCH", statuses + "c", "status: {agent: {}}", "and for no other"},
		{"PATCH", statuses + "b", "status: {agent: {}}", ""},
		{"PATCH", statuses + "b", "spec: {node: c}", "only the status"},
	} {
		body, err := yaml.YAMLToJSON([]byte(c.body))
		must(t, err)
		request := agent.Verb(c.verb).AbsPath(c.path).Param("dryRun", "All").SetHeader("Content-Type", "application/json")
		switch c.verb {
		case "PATCH":
			request.SetHeader("Content-Type", "application/merge-patch+json")
		case "DELETE": // options in the body replace those in the query
			body = []byte(`{"dryRun":["All"]}`)
		}
		sandbox.Eventually(t, func() string { // new policies apply after a moment
			err := request.Body(body).Do(ctx).Error()
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				return fmt.Sprintf("%s %s %s: %v, want the refusal %q", c.verb, c.path, body, err, c.refusal)
			}
			return ""
		})
	}
}
