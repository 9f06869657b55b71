package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// replacedKey replaces the service-account key, and then the agents' pods, as the problem advises.
func replacedKey(t *testing.T, n1, n2 *node, p1, p2 *pod) {
	before := transition(n1)
	end := p1.stream(p2.addr)
	n1.must(server.ReplaceServiceAccountKey())
	n1.reportsUnauthorized()
	waiting := n1.newPod("waiting", nil).addFails()
	if _, err := p1.cni("status"); err != nil {
		t.Errorf("the Node would become NotReady: %v", err)
	}

	// A restarted container has the same token.
	_ = n1.stop(unix.SIGTERM)
	n1.start()
	n1.reportsUnauthorized()

	for _, n := range []*node{n1, n2} {
		_ = n.stop(unix.SIGTERM)
		n.must(n.clients.Core.CoreV1().Pods("kube-system").Delete(t.Context(), "causeway-agent-"+n.name, *metav1.NewDeleteOptions(0)))
		n.writeKubeconfig()
		n.start()
	}
	for _, n := range []*node{n1, n2} {
		n.eventually("the new agent is healthy", func() string {
			st, err := n.status()
			if err != nil || !st.Ready || st.Source.Error != "" || len(st.Problems) > 0 || len(st.Peers) != 1 || st.Peers[0].State != "Established" {
				return fmt.Sprintf("%v %+v", err, st)
			}
			return ""
		})
	}
	waiting.add().reaches(p2.addr)
	end()
	if got := transition(n1); got != before {
		t.Errorf("the condition flipped: %s, was %s", got, before)
	}
	_, err := waiting.cni("del")
	n1.must(err)
}

// reportsUnauthorized waits until the agent is alive and not ready, with one problem that has the cause and the remedy.
func (n *node) reportsUnauthorized() {
	n.t.Helper()
	n.eventually("the agent reports its rejected token", func() string {
		if code, body := n.probe("/readyz"); code != 503 || !strings.Contains(body, "401") {
			return fmt.Sprintf("readyz: %d %s", code, body)
		}
		if code, body := n.probe("/livez"); code != 200 {
			return fmt.Sprintf("livez: %d %s", code, body)
		}
		st, err := n.status()
		if err != nil || len(st.Problems) != 1 || !strings.Contains(fmt.Sprint(st.Faults), "[credentials-rejected]") {
			return fmt.Sprintf("%v; problems %v; faults %v", err, st.Problems, st.Faults)
		}
		for _, f := range st.Faults {
			if f.Code != "credentials-rejected" && strings.Contains(f.Message, "Unauthorized") {
				return "this fault is not folded under the problem: " + f.String()
			}
		}
		if text := st.Problems[0].Message; !strings.Contains(text, "401") || !strings.Contains(text, "kubectl -n kube-system rollout restart daemonset/causeway-agent") {
			return text
		}
		return ""
	})
}
