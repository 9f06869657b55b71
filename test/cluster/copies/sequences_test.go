package copies_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/test/sandbox"
)

var sequences = flag.Int("sequences", 5, "number of random sequences; the seed selects the tool")

// sequenceLength is short enough to read a failed sequence without shrinking it.
const sequenceLength = 10

// subject is a kind with the specs that its file can have.
type subject struct {
	kind, resource string
	specs          []string
}

var subjects = []subject{
	{v3.KindNetworkPolicy, policies, []string{denyAll, allowAll, denyAll + ", order: 5, ingress: [{action: Deny}]"}},
	{v3.KindNetworkSet, "networksets", []string{"nets: [192.0.2.0/24]", "nets: [192.0.2.0/24]", "nets: [192.0.2.0/24, 198.51.100.0/24]"}},
}

// file is a version of the object's file. The zero value is no file.
type file struct {
	group   schema.GroupVersion
	variant int // selects the spec and the label "variant"
}

func (f file) String() string {
	if f == (file{}) {
		return "none"
	}
	return fmt.Sprint(f.group, " ", f.variant)
}

// sequence changes the file of the object "tested". The same commands write the object "plain" from a file that is always in
// projectcalico.org/v3, so it never has a copy. Both objects must be equal.
type sequence struct {
	*cluster
	subject
	tool    tool
	release *helmRelease // nil with kubectl
	random  *rand.Rand
	counts  map[string]int

	steps     []string
	file      file
	revisions []file    // of the release
	uid       types.UID // that the object must keep; empty if it may be created again
	// copies has the variants that a copy can have now. The copier may be behind the files.
	copies []int
	// changed is set if a file of projectcalico.org/v3 has met a copy of another variant since the last comparison.
	changed bool
}

func TestRandomSequences(t *testing.T) {
	install(t)
	first := sandbox.Seed()
	counts := map[string]int{}
	for seed := first; seed < first+uint64(*sequences); seed++ {
		tool := tools[seed%uint64(len(tools))]
		t.Run(fmt.Sprintf("%s-%d", tool.name, seed), func(t *testing.T) {
			s := &sequence{cluster: newCluster(t), tool: tool, random: rand.New(rand.NewPCG(seed, 0)), counts: counts}
			s.subject = subjects[s.random.IntN(len(subjects))]
			defer func() {
				t.Logf("CAUSEWAY_TEST_SEED=%d, -sequences 1, %s: %s", seed, s.kind, strings.Join(s.steps, "; "))
			}()
			if tool.helm != 0 {
				s.release = newRelease(s.cluster, tool)
			}
			s.walk()
		})
	}
	t.Logf("CAUSEWAY_TEST_SEED=%d, -sequences %d: %v", first, *sequences, counts)
}

func (s *sequence) walk() {
	for len(s.steps) < sequenceLength {
		if err := s.step(); err != nil {
			s.checkRefusal(err)
			return
		}
		if s.stopCopier != nil {
			s.compare()
		}
	}
	s.start()
	s.compare()
	s.note("remove")
	must(s.t, s.write(file{}))
	s.compare()
}

func (s *sequence) note(kind string, details ...any) {
	s.counts[kind]++
	s.steps = append(s.steps, strings.TrimSpace(fmt.Sprintln(append([]any{kind}, details...)...)))
}

// step takes a random step, or none if the chosen one is impossible now.
func (s *sequence) step() error {
	other := map[schema.GroupVersion]schema.GroupVersion{stored: own, own: stored}[s.file.group]
	variant := s.random.IntN(len(s.specs))
	switch n := s.random.IntN(20); {
	case n < 3 && s.stopCopier != nil:
		s.note("stop")
		s.stop()
	case n < 3:
		s.note("start")
		s.start()
	case n < 5 && len(s.revisions) > 1:
		return s.rollback(s.random.IntN(len(s.revisions) - 1))
	case n < 6 && len(s.revisions) > 0:
		s.note("uninstall")
		s.revisions = nil
		s.expect(file{})
		return s.release.command("uninstall", "app")
	case s.file == file{}:
		next := file{[]schema.GroupVersion{stored, stored, own}[s.random.IntN(3)], variant}
		s.note("add", next)
		return s.write(next)
	case n < 8:
		s.note("remove")
		return s.write(file{})
	case n < 11 && s.file.group == stored:
		s.loseAndRestore()
	case n < 13:
		s.note("change", variant)
		return s.write(file{s.file.group, variant})
	case n < 14:
		s.note("move-and-change", other, variant)
		return s.write(file{other, variant})
	default:
		s.note("move", other)
		return s.write(file{other, s.file.variant})
	}
	return nil
}

// expect records the next file.
func (s *sequence) expect(next file) {
	switch next.group {
	case stored:
		if s.file.group == own { // the tool deletes the object of projectcalico.org/v3
			s.uid = ""
		}
		if s.stopCopier != nil {
			s.copies = []int{next.variant}
		}
	case own:
		s.changed = s.changed || slices.ContainsFunc(s.copies, func(v int) bool { return v != next.variant })
	default:
		s.uid = ""
	}
	s.file = next
}

func (s *sequence) render(f file, name string) string {
	labels := fmt.Sprintf("variant: '%d'", f.variant)
	if s.release != nil {
		labels += ", " + chartLabel
	}
	return manifest(f.group, s.kind, name+", labels: {"+labels+"}", s.specs[f.variant])
}

// write installs a file. With kubectl it applies the new file, and then deletes the objects that only the last file has.
func (s *sequence) write(next file) error {
	last := s.file
	s.expect(next)
	text := ""
	if next != (file{}) {
		text = s.render(next, "tested") + s.render(file{own, next.variant}, "plain")
	}
	if s.release != nil {
		s.revisions = append(s.revisions, next)
		return s.release.upgrade(text, fmt.Sprintf("--take-ownership=%t", s.random.IntN(2) == 0))
	}
	if text == "" {
		if last == (file{}) {
			return nil
		}
		return s.kubectl(s.render(last, "tested")+s.render(file{group: own}, "plain"), "delete", "-f", "-")
	}
	err := s.kubectl(text, "apply", fmt.Sprintf("--server-side=%t", s.tool.serverSide), "-f", "-")
	if err != nil || last == (file{}) || last.group == next.group {
		return err
	}
	return s.kubectl(s.render(last, "tested"), "delete", "-f", "-")
}

func (s *sequence) rollback(revision int) error {
	next := s.revisions[revision]
	s.note("rollback", next)
	s.revisions = append(s.revisions, next)
	s.expect(next)
	return s.release.command("rollback", "app", fmt.Sprint(revision+1))
}

// loseAndRestore restores the original and its copy in a random order, by `create` or from the backup of `uninstall`.
func (s *sequence) loseAndRestore() {
	s.start()
	s.compare()
	copyFirst, backup, running := s.random.IntN(2) == 0, s.random.IntN(3) == 0, s.random.IntN(2) == 0
	s.note("restore", fmt.Sprintf("copyFirst=%t backup=%t running=%t", copyFirst, backup, running))
	original, saving := s.lose(s.resource, "tested")
	s.uid = ""
	if running {
		s.start()
	}
	if !copyFirst {
		must(s.t, s.restore(s.resource, original))
	}
	if backup { // kubectl fails if the copier creates the object between its two requests
		wait.Succeeds(s.t, func() error { return s.kubectl(backupOf(s.t, saving), "apply", "-f", "-") })
	} else if err := s.restore(s.resource, saving); copyFirst || !apierrors.IsAlreadyExists(err) {
		must(s.t, err)
	}
	if copyFirst {
		must(s.t, s.restore(s.resource, original))
	}
	s.start()
}

// checkRefusal accepts the errors that docs/reference/calico-v1.md lists. All leave the object in place.
func (s *sequence) checkRefusal(err error) {
	guarded := strings.Contains(err.Error(), "apply it there unchanged")
	metCopy := len(s.copies) > 0 && s.file.group == own
	rollbackError, clientSideHelm := rollbackErrors[s.tool]
	rolledBack := strings.HasPrefix(s.steps[len(s.steps)-1], "rollback")
	switch {
	case guarded && s.changed:
		s.counts["refused-change"]++
	case guarded && metCopy && clientSideHelm && s.stopCopier == nil:
		s.counts["refused-without-copier"]++
	case metCopy && clientSideHelm && strings.Contains(err.Error(), rollbackError) && rolledBack:
		s.counts["refused-rollback"]++
	default:
		s.t.Fatal(err)
	}
	if s.get(own, s.resource, "tested") == nil {
		s.t.Fatalf("the object is missing after %v", err)
	}
}

// compare waits until both objects are equal. A change that Helm has not written must be reported, and its remedy must work.
func (s *sequence) compare() {
	s.t.Helper()
	var tested *unstructured.Unstructured
	wait.Succeeds(s.t, func() error {
		tested = s.get(own, s.resource, "tested")
		problem := s.problem("tested")
		if s.changed && s.release != nil && !s.tool.serverSide && strings.Contains(problem, "Helm has not written") {
			s.counts["reported"]++
			s.changed = false
			s.release.applyManifest()
		}
		if err := s.difference(tested); err != nil || problem != "" {
			return fmt.Errorf("problem %q; %w; %v", problem, err, tested)
		}
		return nil
	})
	s.counts["equal"]++
	if tested != nil && s.uid != "" && tested.GetUID() != s.uid {
		s.t.Fatal("the object was deleted for a moment")
	}
	s.uid, s.copies, s.changed = "", nil, false
	if tested != nil {
		s.uid = tested.GetUID()
	}
	if s.file.group == stored {
		s.copies = []int{s.file.variant}
	}
}

func (s *sequence) difference(tested *unstructured.Unstructured) error {
	plain := s.get(own, s.resource, "plain")
	state := map[schema.GroupVersion]string{stored: copied, own: ordinary, {}: missing}[s.file.group]
	switch {
	case stateOf(tested) != state || (plain == nil) != (tested == nil):
		return fmt.Errorf("the object is %s, want %s; without copies it is %s", stateOf(tested), state, stateOf(plain))
	case tested == nil:
		return nil
	case state == copied && calicov1.RecordOf(tested).UID != s.get(stored, s.resource, "tested").GetUID():
		return fmt.Errorf("the copy has the record %v", calicov1.RecordOf(tested))
	case !calicov1.Equal(tested.Object["spec"], plain.Object["spec"]):
		return fmt.Errorf("without copies the spec is %v", plain.Object["spec"])
	case s.kind == v3.KindNetworkSet && tested.GetLabels()["variant"] != plain.GetLabels()["variant"]:
		return fmt.Errorf("without copies the labels are %v", plain.GetLabels())
	}
	return nil
}
