package gitops

import (
	"fmt"
	"strings"
	"testing"
)

const reference = "reference/gitops.md"

// prunedPool loses a pool of the values and a pool's file. After the revert, new pods get addresses of both again.
func (r *run) prunedPool(t *testing.T) {
	r.toggleValue(t, "ipPools.pods-ipv4", "")
	r.toggleFile(t, v3API, shopPool)
	r.commit(t, "lose two pools")
	r.revert(t)
	for prefix, annotations := range map[string]string{"10.244.": "", "10.245.": `cni.projectcalico.org/ipv4pools: '["shop"]'`} {
		if pod := r.startPod(t, "default", "new", "node2", annotations); !strings.HasPrefix(pod.Addr(false).String(), prefix) {
			t.Errorf("a new pod has %v, want an address in %s", pod.Addrs, prefix)
		}
		r.sh(t, "kubectl delete pod new")
	}
}

// prunedTier loses the file of a tier that has a policy, and follows the remedy. It then removes both in one commit.
func (r *run) prunedTier(t *testing.T) {
	tier := func(name string) object { return object{"Tier", name, "order: 100, defaultAction: Pass"} }
	policy := func(tier string) object {
		return object{"GlobalNetworkPolicy", "audit", "tier: " + tier + `, selector: "has(audit)", types: [Ingress]`}
	}
	r.write(t, v3API, tier("security"))
	r.write(t, v3API, policy("security"))
	r.commit(t, "add a tier")
	r.await(t, "tier-controller", "kubectl get tiers.projectcalico.org security -o 'jsonpath={.metadata.finalizers}'")

	r.toggleFile(t, v3API, tier("security"))
	r.push(t, "lose the tier")
	r.await(t, "Tier security: is being deleted", "kubectl causeway problems")

	r.write(t, v3API, tier("security-2"))
	r.write(t, v3API, policy("security-2"))
	r.commit(t, "move the policy to a new tier")
	r.toggleFile(t, v3API, tier("security-2"))
	r.toggleFile(t, v3API, policy("security-2"))
	r.commit(t, "remove the tier and its policy")
}

// wrongValue commits a value that the API server refuses, together with a valid one. The revert removes both.
func (r *run) wrongValue(t *testing.T) {
	for _, wrong := range [][2]string{{"verbose", "{logSeverityScreen: verbose}"}, {"logSeverty", "{logSeverty: Info}"}} {
		r.toggleValue(t, "kubeControllersConfiguration", wrong[1])
		r.toggleValue(t, "bgpPeers.beside", `{peerIP: 192.0.2.8, asNumber: 65008, nodeSelector: "rack == 'none'"}`)
		r.push(t, "a wrong value")
		// Argo CD applies an unknown field without an error, and stays out of sync.
		dropped := r.sh(t, "git -C fleet rev-parse HEAD") + " Succeeded OutOfSync"
		r.await(t, "reported", fmt.Sprintf("%s | grep -E '%s|%s' && echo reported", r.tool.failure(), wrong[0], dropped))
		r.revert(t)
	}
}

// existingObject adds a peer that was made by hand to the values, with another spec. It then follows Git.
func (r *run) existingObject(t *testing.T) {
	must(t, r.Apply(t.Context(), `apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: by-hand}
spec: {peerIP: 192.0.2.7, asNumber: 65007, nodeSelector: "rack == 'none'"}`))
	r.toggleValue(t, "bgpPeers.by-hand", `{peerIP: 192.0.2.7, asNumber: 65008, nodeSelector: "rack == 'none'"}`)
	r.commit(t, "take over a peer")
	r.revert(t)
}

// options adds the chart's optional objects and fields. The API server must store each so that the tool finds no difference.
func (r *run) options(t *testing.T) {
	for _, option := range []string{"bfd.enabled", "agent.podAnnotations", "policies.tenants", "calicoV1.readHelmReleases"} {
		r.toggleValue(t, option, "true")
	}
	r.toggleValue(t, "agent.metricsAddress", `":9091"`)
	r.toggleValue(t, "controller.metricsAddress", `":9094"`)
	const rollout = "kubectl -n kube-system rollout status daemonset/causeway-agent"
	r.commit(t, "add the options")
	r.sh(t, rollout)
	r.revert(t)
	r.sh(t, rollout)
}

// moves moves the default-deny policy and a pool in use to the other API group and back. The copies then end with their files.
func (r *run) moves(t *testing.T) {
	for _, apiVersion := range []string{v1API, v3API, v1API} {
		r.write(t, apiVersion, shopPool)
		r.edit(t, "policies/default-deny.yaml", func(o map[string]any) { o["apiVersion"] = apiVersion })
		r.commit(t, "move to "+apiVersion)
	}
	r.toggleFile(t, v1API, shopPool)
	r.edit(t, "policies/default-deny.yaml", func(o map[string]any) { o["metadata"] = map[string]any{"name": "renamed"} })
	r.commit(t, "lose an original and rename another")
	r.revert(t)
}

// upgrade commits a chart whose CRD lacks a field, which the controller must report. The next commit restores the CRD,
// uses that field, and replaces the agents.
func (r *run) upgrade(t *testing.T) {
	r.sh(t, "sed -i s/maxBlocksPerHost/formerName/g fleet/causeway/chart/crds/*_ipamconfigurations.yaml")
	r.push(t, "an older CRD")
	r.await(t, "ipamconfigurations.projectcalico.org", "kubectl causeway problems | grep -F 'lacks .spec.maxBlocksPerHost'")

	r.toggleValue(t, "ipamConfiguration", "{maxBlocksPerHost: 30}")
	r.toggleValue(t, "agent.resync", "40s")
	r.follow(t, guide, "Upgrade")
	r.tool.notify(t)
	r.converge(t, "upgrade")
	r.sh(t, "kubectl -n kube-system rollout status daemonset/causeway-agent")
	r.probes.check(t, "rollout")
}

// prunedHelmRelease loses Flux's file, first with its annotations and then without them.
func (r *run) prunedHelmRelease(t *testing.T) {
	const file = "fleet/clusters/production/causeway.yaml"
	lose := func() {
		r.sh(t, "rm "+file)
		r.push(t, "lose the HelmRelease")
		r.await(t, "HelmRelease flux-system/causeway", "kubectl causeway problems | grep 'no longer has it'")
		r.revert(t)
	}
	lose()
	r.sh(t, "cp %[1]s saved.yaml && sed -i '/prune: disabled/d' %[1]s", file)
	r.commit(t, "allow pruning")
	lose()
	r.sh(t, "cp saved.yaml "+file)
	r.commit(t, "disable pruning")
}

// secondRelease adds HelmReleases that select another name or another storage than the installed release.
func (r *run) secondRelease(t *testing.T) {
	for _, fields := range []string{"targetNamespace: kube-system", "targetNamespace: kube-system, releaseName: causeway"} {
		must(t, r.Apply(t.Context(), `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: second, namespace: flux-system}
spec: {interval: 1h, chart: {spec: {chart: causeway/chart, sourceRef: {kind: GitRepository, name: causeway}}}, `+fields+"}"))
		r.await(t, "set releaseName: causeway and storageNamespace: kube-system", r.tool.failure())
		r.sh(t, "kubectl -n flux-system delete helmrelease second")
	}
	r.converge(t, "a second release")
}

// deletedApplication deletes the Application with its resources, as Argo CD's user interface does.
// Pods must still start.
func (r *run) deletedApplication(t *testing.T) {
	const patch = "kubectl -n argocd patch application causeway --type merge -p '%s'"
	r.sh(t, patch, `{"metadata": {"finalizers": ["resources-finalizer.argocd.argoproj.io"]}}`)
	r.sh(t, "kubectl -n argocd delete application causeway")
	r.startPod(t, "default", "new", "node2", "")
	r.sh(t, "kubectl delete pod new && kubectl apply -f deploy/examples/gitops/argocd.yaml")
	r.converge(t, "create the Application again")
}

// removal follows the reference. Nothing may return afterwards.
func (r *run) removal(t *testing.T, heading string) {
	r.follow(t, reference, heading)
	const script = "kubectl get crds,daemonsets,deployments,clusterroles,validatingadmissionpolicies -A -o name"
	if left := r.sh(t, "%s | grep -E 'causeway|calico' || true", script); left != "" {
		t.Errorf("left:\n%s", left)
	}
}
