package owner

import (
	"fmt"
	"math/bits"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/model"
)

// write is one change of KubeVirt's objects, as a watch delivers it.
type write func(*machine)

func object(text string) *unstructured.Unstructured {
	var obj unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(text), &obj.Object); err != nil {
		panic(err)
	}
	return &obj
}

func phase(uid, name, sourcePod string) write {
	obj := object(fmt.Sprintf("{metadata: {uid: %s}, spec: {vmiName: vm}, status: {phase: %s, migrationState: {sourcePod: %q}}}", uid, name, sourcePod))
	return func(m *machine) { m.setMigration(obj) }
}

func status(node, state string) write {
	obj := object(fmt.Sprintf("{status: {nodeName: %q, migrationState: {%s}}}", node, state))
	return func(m *machine) { m.setInstance(parseInstance(obj)) }
}

func deletion(uid string) write { return func(m *machine) { m.deleted(uid) } }

// locations returns the successive locations. The first follows all of listed.
func locations(pod Pod, migration string, listed, watched []write) string {
	m := newMachine(pod, model.AddressOwner{Name: "vm", MigrationUID: migration})
	for _, w := range listed {
		w(m)
	}
	out := []model.Location{m.placement().Location}
	for _, w := range watched {
		w(m)
		out = append(out, m.placement().Location)
	}
	return fmt.Sprint(slices.Compact(out))
}

// interleavings returns all merges that keep the order within a and within b.
func interleavings(a, b []write) (out [][]write) {
	for mask := range uint(1) << (len(a) + len(b)) {
		if bits.OnesCount(mask) != len(b) {
			continue
		}
		rest := [2][]write{a, b}
		var merged []write
		for i := range len(a) + len(b) {
			from := mask >> i & 1
			merged = append(merged, rest[from][0])
			rest[from] = rest[from][1:]
		}
		out = append(out, merged)
	}
	return out
}

// The machine came from node a to node b by m1. m2 takes it back, so the old state names the target's node as a source.
const (
	first  = "migrationUid: m1, sourcePod: p0, sourceNode: a, targetPod: p1, targetNode: b, completed: true"
	second = "migrationUid: m2, sourcePod: p1, sourceNode: b, targetPod: p2, targetNode: a"
	ready  = ", targetNodeDomainReadyTimestamp: now"
)

var source, target = Pod{Name: "p1", Node: "b"}, Pod{Name: "p2", Node: "a"}

func TestPlacementInAnyOrder(t *testing.T) {
	listed := []write{phase("m1", "Succeeded", "p0"), phase("old", "Failed", "p1"), phase("m2", "Pending", "p1"), status("b", first)}
	succeeds := []write{phase("m2", "Running", "p1"), deletion("m1"), phase("m2", "Succeeded", "p1"), deletion("m2")}
	fails := []write{phase("m2", "Running", "p1"), phase("m2", "Failed", "p1"), deletion("m2")}
	moves := []write{status("b", second), status("b", second+ready), status("a", second+ready), status("a", second+ready+", completed: true")}
	stays := []write{status("b", second), status("b", second+", completed: true, failed: true")}
	const success, failure = "[leaving elsewhere] [arriving here]", "[leaving here] [arriving elsewhere]"
	for name, c := range map[string]struct {
		migration, instance []write
		want                string
	}{
		"success":                  {succeeds, moves, success},
		"success, phases only":     {succeeds, nil, success},
		"earliest sign of success": {nil, moves[:2], success},
		"domain only detected":     {nil, []write{status("b", second+", targetNodeDomainDetected: true")}, "[leaving] [arriving]"},
		"failure":                  {fails, stays, failure},
		"failure, phases only":     {fails, nil, failure},
		"failure, instance only":   {nil, stays, failure},
		"cancelled early":          {[]write{deletion("m2")}, nil, failure},
		"cancelled too late":       {nil, []write{moves[0], deletion("m2"), moves[1]}, success},
		"failure after the move":   {nil, slices.Concat(moves, fails, []write{status("a", second+", failed: true")}), success},
		"failure after the resume": {nil, slices.Concat(moves[:2], stays[1:]), "[leaving elsewhere here] [arriving here elsewhere]"},
		"next one queued":          {nil, slices.Concat([]write{phase("m3", "Pending", "p1")}, moves, succeeds), "[leaving elsewhere] [arriving leaving]"},
		"instance deleted":         {nil, []write{func(m *machine) { m.setInstance(nil) }}, "[leaving ] [arriving]"},
	} {
		for i, order := range interleavings(c.migration, c.instance) {
			if got := locations(source, "m1", listed, order) + " " + locations(target, "m2", listed, order); got != c.want {
				t.Errorf("%s, order %d: source and target have %s, want %s", name, i, got, c.want)
			}
		}
	}
}

// TestPlacementWithoutMigrations is the view of an agent that starts after the migrations were deleted.
func TestPlacementWithoutMigrations(t *testing.T) {
	for name, c := range map[string]struct {
		instance write
		want     string
	}{
		"cancelled early": {status("b", first), "[here] [elsewhere]"},
		"running":         {status("b", second), "[leaving] [arriving]"},
		"resumed":         {status("b", second+ready), "[elsewhere] [here]"},
		"unnamed source":  {status("b", "migrationUid: m2, sourceNode: b, targetNode: a"+ready), "[elsewhere] [here]"},
		"failed":          {status("b", second+", completed: true, failed: true"), "[here] [elsewhere]"},
		"next one failed": {status("a", "migrationUid: m3, sourcePod: p2, targetNode: c, failed: true"), "[elsewhere] [here]"},
		"no status":       {status("", ""), "[] []"},
	} {
		listed := []write{c.instance}
		if got := locations(source, "m1", listed, nil) + " " + locations(target, "m2", listed, nil); got != c.want {
			t.Errorf("%s: source and target have %s, want %s", name, got, c.want)
		}
	}
}
