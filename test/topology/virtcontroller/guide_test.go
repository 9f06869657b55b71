package virtcontroller

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/docs/page"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

// TestLongGuide runs the commands of the guide. It repeats a command until it has the page's output, as a reader would.
func TestLongGuide(t *testing.T) {
	ctx := t.Context()
	b := up(t, thisTree)
	b.startKubeVirt(t, 1)
	checkout, err := filepath.Abs(root)
	must(t, err)
	dir := t.TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	must(t, os.WriteFile(kubeconfig, kubelab.Kubeconfig(b.kube.Server.Config.BearerToken), 0o600))
	must(t, os.Symlink(apiserver.Program("kubectl"), filepath.Join(dir, "kubectl")))
	must(t, os.Symlink(filepath.Join(checkout, "bin", "causewayctl"), filepath.Join(dir, "kubectl-causeway")))
	guide, err := os.ReadFile(filepath.Join(root, "docs", "guides", "virtual-machines.md"))
	must(t, err)

	for _, step := range page.Steps(string(guide)) {
		var output []byte
		run := func() (err error) {
			cmd := exec.CommandContext(ctx, "sh", "-ec", step.Command)
			cmd.Dir = checkout
			cmd.Env = []string{"HOME=" + dir, "KUBECONFIG=" + kubeconfig, "PATH=" + dir + ":" + os.Getenv("PATH")}
			output, err = cmd.CombinedOutput()
			return err
		}
		if len(step.Output) == 0 {
			err = run()
		} else {
			err = await(ctx, "the output is the page's", func() error {
				if err := run(); !step.Matches(string(output)) {
					return fmt.Errorf("want %q; exit: %w", step.Output, err)
				}
				return nil
			})
		}
		t.Logf("$ %s\n%s", step.Command, strings.TrimSpace(string(output)))
		must(t, err)
	}
}

// TestLongRemedies applies both remedies for a refused migration to guests that have started with ordinary addresses.
func TestLongRemedies(t *testing.T) {
	ctx := t.Context()
	b := up(t, thisTree)
	b.startKubeVirt(t, 1)
	setLimit := func(limit string) {
		must(t, b.apply(ctx, `{apiVersion: projectcalico.org/v3, kind: IPPool, spec: {cidr: 10.244.0.0/26, blockSize: 28},
		  metadata: {name: pods, annotations: {causeway-net.github.io/max-vacant-addresses: %q}}}`, limit))
	}
	start := func(ctx context.Context, name string) *machine {
		m, err := b.create(ctx, name, bridge)
		must(t, err)
		must(t, m.start(ctx, func(string) bool { return false }))
		must(t, m.migrate(ctx)) // is refused, and cancelled
		return m
	}
	setLimit("0")
	annotated, restarted := start(ctx, "annotated"), start(ctx, "restarted")
	setLimit("10")

	must(t, b.patch(ctx, kubevirt.Instances, annotated.name, `{"metadata": {"annotations": {%q: "false"}}}`, optOut))
	name, err := annotated.beginMigration(ctx, "")
	must(t, err)
	must(t, annotated.awaitPhase(ctx, name, "Succeeded"))

	must(t, restarted.stop(ctx))
	must(t, restarted.start(ctx, func(string) bool { return true }))
	must(t, restarted.migrate(ctx))
}
