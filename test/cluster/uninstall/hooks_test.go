package uninstall_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/ctl/helmhook"
	"github.com/causeway-net/causeway/internal/ctl/uninstall"
)

// runHook runs the command of a hook's Job with the permissions of its ServiceAccount, and finishes the Job.
func (c *cluster) runHook(ctx context.Context, job *batchv1.Job) {
	pod := job.Spec.Template.Spec
	api := rest.CopyConfig(config)
	api.Impersonate.UserName = "system:serviceaccount:" + job.Namespace + ":" + pod.ServiceAccountName
	cmd := helmhook.Command(func() (*rest.Config, error) { return api, nil })
	cmd.SetArgs(pod.Containers[0].Args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	err := cmd.ExecuteContext(ctx)
	c.hookError.Store(fmt.Sprint(err))

	now := metav1.Now()
	job.Status.StartTime = &now
	conditions := []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed}
	if err == nil {
		conditions = []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobComplete}
		job.Status.Succeeded = 1
		job.Status.CompletionTime = &now
	}
	for _, condition := range conditions {
		job.Status.Conditions = append(job.Status.Conditions, batchv1.JobCondition{Type: condition, Status: corev1.ConditionTrue})
	}
	_, _ = c.BatchV1().Jobs(job.Namespace).UpdateStatus(ctx, job, metav1.UpdateOptions{}) // the next step retries
}

// TestChartObjects follows a release whose values take over existing objects, until its removal. It also runs with the
// Helm 3 in CAUSEWAY_HELM3.
func TestChartObjects(t *testing.T) {
	t.Run("helm", func(t *testing.T) { testChartObjects(t, root+"/deploy/scripts/helm") })
	if program := os.Getenv("CAUSEWAY_HELM3"); program != "" {
		t.Run("helm3", func(t *testing.T) { testChartObjects(t, program) })
	}
}

func testChartObjects(t *testing.T, program string) {
	c := newCluster(t)
	try := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), program, append(args, "--namespace", "kube-system", "--timeout", "1m",
			"--kube-apiserver", config.Host, "--kube-token", config.BearerToken, "--kube-insecure-skip-tls-verify", "--kubeconfig", "/dev/null")...).CombinedOutput()
		return string(out), err
	}
	helm := func(args ...string) string {
		t.Helper()
		out, err := try(args...)
		if err != nil {
			t.Fatalf("helm %v: %v\n%s\nlast hook: %v", args, err, out, c.hookError.Load())
		}
		return out
	}
	upgradeArgs := func(values string, flags ...string) []string {
		args := []string{"upgrade", "--install", "net", root + "/deploy/helm/causeway", "--set", "policies.warnings=false,policies.nodeBinding=false"}
		return slices.Concat(args, []string{"--set", values}, flags)
	}
	upgrade := func(values string, flags ...string) {
		t.Helper()
		helm(upgradeArgs(values, flags...)...)
	}
	helm3 := strings.HasPrefix(run(t, program, "version", "--short"), "v3.")
	expect := func(want string) {
		t.Helper()
		const fields = "{.items[*].spec.natOutgoing} {.items[*].spec.peerIP} {.items[*].spec.logSeverityScreen} {.items[*].spec.vxlanPort} {.items[*].spec.ipv6Support}"
		got := kubectl(t, "get", "ippools,bgppeers,felixconfigurations", "-o", "jsonpath="+fields)
		if strings.Join(strings.Fields(got), " ") != want {
			t.Fatalf("the objects have %q, want %q", got, want)
		}
	}
	const pool = "ipPools.pods.cidr=10.244.0.0/16,ipPools.pods.natOutgoing="

	upgrade(pool + "true,bgpPeers.tor.peerIP=192.0.2.1,bgpPeers.tor.asNumber=4200000001")
	expect("true 192.0.2.1")

	t.Log("helm uninstall keeps the pool, and the next installation has it again.")
	uid := kubectl(t, "get", "ippool/pods", "-o", "jsonpath={.metadata.uid}")
	helm("uninstall", "net", "--no-hooks")
	expect("true")
	upgrade(pool + "true")
	contains(t, kubectl(t, "get", "ippool/pods", "-o", "jsonpath={.metadata.uid}"), uid)

	t.Log("An existing object is refused. After the remedy it has the values, and keeps a user's field. The pool ends with its value.")
	apply(t, `{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default},
spec: {logSeverityScreen: Info, vxlanPort: 8472, ipv6Support: true}}`)
	const felix = "felixConfiguration.ipv6Support=false,felixConfiguration.logSeverityScreen="
	out, err := try(upgradeArgs(felix + "Debug")...)
	if err == nil {
		t.Fatal("the upgrade has ignored an existing object")
	}
	if helm3 {
		_, command, _ := strings.Cut(out, "kubectl patch ")
		object, patch, _ := strings.Cut(command, " -p '")
		patch, _, _ = strings.Cut(patch, "'")
		kubectl(t, slices.Concat([]string{"patch", "-p", patch}, strings.Fields(object))...)
		upgrade(felix + "Debug")
	} else {
		contains(t, out, "invalid ownership metadata")
		upgrade(felix+"Debug", "--take-ownership", "--force-conflicts")
	}
	expect("Debug 8472 false")

	t.Log("The object follows the values from then on.")
	upgrade(pool + "false,felixConfiguration.logSeverityScreen=Warning")
	expect("false Warning 8472")

	t.Log("helm uninstall refuses while a pod uses Causeway.")
	c.setNode(t, "n1", corev1.ConditionTrue)
	apply(t, `{apiVersion: projectcalico.org/v3, kind: IPAMBlock, metadata: {name: 10-244-0-0-32},
spec: {cidr: 10.244.0.0/32, strictAffinity: false, unallocated: [], allocations: [0], attributes: [{handle_id: pods}]}}`)
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "user"}, "n1", "10.244.0.0")
	out, err = try("uninstall", "net")
	if err == nil {
		t.Fatal("helm uninstall succeeded")
	}
	resources := kubectl(t, "-n", "kube-system", "get", "job/use-kubectl-causeway-uninstall", "-o", "jsonpath={.spec.template.spec.containers[0].resources.requests}")
	contains(t, resources, "cpu", "memory")
	contains(t, out, "use-kubectl-causeway-uninstall")
	contains(t, fmt.Sprint(c.hookError.Load()), "1 pod uses", "default/user", "kubectl causeway uninstall", "helm rollback net 3 --namespace kube-system")

	t.Log("The advised rollback ends the refused uninstall.")
	if helm3 {
		helm("rollback", "net", "3")
	} else {
		helm("rollback", "net", "3", "--server-side=false")
	}
	upgrade(pool + "false,felixConfiguration.logSeverityScreen=Error")
	expect("false Error 8472")

	t.Run("backup", checkBackup)

	t.Log("kubectl causeway uninstall also removes the Job of the failed hook.")
	plan, _ := inspect(t, config, uninstall.Config{BackupDir: t.TempDir(), NodeTimeout: time.Minute, DeletePods: true})
	must(t, plan.Run(t.Context()))
	if got := left(t); strings.Contains(got, "causeway") || strings.Contains(got, "helm") {
		t.Errorf("left: %s", got)
	}
	kubectl(t, "delete", "node/n1")
}
