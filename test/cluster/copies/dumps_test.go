package copies_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/takeover/calicov1"
)

// dumpCommands write a saved object over the present one.
var dumpCommands = []string{
	"apply", "apply --server-side --force-conflicts", "apply --server-side --force-conflicts --field-manager restore", "replace", "replace --save-config",
}

func (c *cluster) writeDump(command string, dump *unstructured.Unstructured) error {
	return c.kubectl(encode(c.t, saved(dump)), append(strings.Fields(command), "-f", "-")...)
}

// testDumps writes saved copies. None of them is a file that has moved to projectcalico.org/v3.
func testDumps(t *testing.T) {
	c := newCluster(t)
	add := func(name string) *unstructured.Unstructured {
		_, err := c.api(stored, policies).Create(t.Context(), parse(t, policy(stored, name+", labels: {team: a}", allowAll)), metav1.CreateOptions{})
		must(t, err)
		return c.await(policies, name, copied)
	}
	for _, running := range []bool{true, false} {
		var dumps []*unstructured.Unstructured
		for i := range dumpCommands {
			dumps = append(dumps, add(fmt.Sprint("web-", i)))
		}
		if !running {
			c.stop()
		}
		for i, command := range dumpCommands {
			wait.Succeeds(t, func() error { return c.writeDump(command, dumps[i]) })
		}
		for _, dump := range dumps {
			c.remove(stored, policies, dump.GetName())
		}
		c.start()
		for _, dump := range dumps {
			c.await(policies, dump.GetName(), missing)
		}
	}

	t.Log("A dump restores a copy before its original.")
	for _, command := range []string{"apply", "apply --server-side", "create --save-config"} {
		add("lost")
		original, dump := c.lose(policies, "lost")
		c.start()
		must(t, c.writeDump(command, dump))
		c.awaitDoubt("lost", "restored without that original")
		must(t, c.restore(policies, original))
		c.awaitLink(policies, "lost")
		c.remove(stored, policies, "lost")
		c.await(policies, "lost", missing)
	}

	t.Log("An older dump does not undo a move.")
	dump := add("moved")
	c.apply(policy(own, "moved", allowAll))
	wait.Until(t, "the move is recorded", func() bool { return calicov1.RecordOf(c.get(own, policies, "moved")).Shared })
	if err := c.writeDump("apply", dump); err == nil || !strings.Contains(err.Error(), "omit it from the dump") {
		t.Errorf("the dump: %v", err)
	}
	c.remove(stored, policies, "moved")
	c.await(policies, "moved", ordinary)

	t.Log("An exported copy in Flux's repository stays, and is reported.")
	dump = add("exported")
	dump.SetLabels(map[string]string{"team": "a", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"})
	must(t, c.writeDump("apply --server-side --force-conflicts --field-manager kustomize-controller", dump))
	wait.Until(t, "the apply is recorded", func() bool { return calicov1.RecordOf(c.get(own, policies, "exported")).Shared })
	c.remove(stored, policies, "exported")
	c.remedy(c.awaitDoubt("exported", "also written"), "delete")
}

func parse(t *testing.T, text string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	must(t, yaml.Unmarshal([]byte(text), o))
	return o
}
