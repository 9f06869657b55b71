package gitops

import "testing"

// TestFluxManifest manages deploy/causeway.yaml with a Kustomization, and loses that file. The network must stay.
func TestFluxManifest(t *testing.T) {
	s := newSite(t)
	r := &run{site: s, tool: flux{s}}
	s.sh(t, "kubectl apply --server-side -f deploy/causeway.yaml && kubectl -n kube-system rollout status daemonset/causeway-agent")
	flux{s}.run(t)
	apply := func(message string) {
		r.push(t, message)
		head := s.sh(t, "git -C fleet rev-parse HEAD")
		poll.Succeeds(t, func() error { return r.tool.synced(t.Context(), head) })
	}
	const objects = "kubectl get crds,daemonsets,deployments,clusterroles,clusterrolebindings,serviceaccounts,ippools.projectcalico.org -A -o 'jsonpath={..metadata.uid}'"
	s.sh(t, "cp deploy/causeway.yaml fleet/clusters/production")
	apply("add the manifest")
	s.startPod(t, "default", "first", "node1", "")
	before := s.sh(t, objects)

	s.sh(t, "rm fleet/clusters/production/causeway.yaml")
	apply("lose the manifest")
	s.await(t, "DaemonSet kube-system/causeway-agent", "kubectl causeway problems | grep 'no longer has it'")
	s.startPod(t, "default", "second", "node3", "")

	s.sh(t, "git -C fleet revert --no-commit HEAD")
	apply("revert")
	poll.Succeeds(t, func() error { return r.checkProblems(t, nil) })
	if s.sh(t, objects) != before {
		t.Error("objects were deleted")
	}
	s.checkNoRestarts(t)
}
