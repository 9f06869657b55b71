package gitops

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// run is a site that a tool manages.
type run struct {
	*site
	tool   tool
	probes *probes
}

// inUse has the ranges of the pools that the probes' pods use, by the pools' names.
var inUse = map[string]string{"pods-ipv4": "10.244.0.0/16", "pods-ipv6": "fd44::/48", "shop": "10.245.0.0/24"}

// newRun follows the guide, adds the copier of crd.projectcalico.org/v1, and starts the traffic.
func newRun(t *testing.T, s *site, tool tool) *run {
	r := &run{site: s, tool: tool}
	s.follow(t, guide, "Install")
	s.follow(t, guide, "Commit the files")
	agents := s.sh(t, "kubectl -n kube-system get pods -o name")
	tool.start(t)
	r.converge(t, "hand-over")
	if now := s.sh(t, "kubectl -n kube-system get pods -o name"); now != agents {
		t.Errorf("the hand-over has replaced pods:\n%s\nbefore:\n%s", now, agents)
	}
	s.toggleValue(t, "calicoV1.enabled", "true")
	s.write(t, v3API, shopPool)
	r.commit(t, "add the copier and a pool")
	s.sh(t, "kubectl -n kube-system rollout status deployment/causeway-controller-v1")
	r.probes = s.startProbes(t)
	return r
}

func (r *run) push(t *testing.T, message string) {
	t.Helper()
	r.sh(t, "cd fleet && git add -A && git commit -q --allow-empty -m %q && git push -q origin main", message)
	r.tool.notify(t)
}

func (r *run) commit(t *testing.T, message string) {
	t.Helper()
	r.push(t, message)
	r.converge(t, message)
}

func (r *run) revert(t *testing.T) {
	t.Helper()
	last := r.sh(t, "cd fleet && git log -1 --format=%%s && git revert --no-commit HEAD")
	r.commit(t, "revert: "+last)
}

// converge waits until the tool has applied the last commit, and the cluster equals a fresh installation. Only the
// deletion of a pool in use may wait, and `problems` must report it.
func (r *run) converge(t *testing.T, step string) {
	t.Helper()
	began := time.Now()
	head := r.sh(t, "git -C fleet rev-parse HEAD")
	want := r.freshObjects(t)
	var deleted []string
	for name, cidr := range inUse {
		if r.probes != nil && want["IPPool /"+name] == "" {
			deleted = append(deleted, cidr)
		}
	}
	slices.Sort(deleted)
	err := poll.Poll(t.Context(), func() error {
		if err := r.tool.synced(t.Context(), head); err != nil {
			return err
		}
		waiting, err := r.differences(t.Context(), want)
		slices.Sort(waiting)
		if err == nil && !slices.Equal(waiting, deleted) {
			return fmt.Errorf("the deletions of the pools %v wait, want %v", waiting, deleted)
		}
		return err
	})
	if err == nil {
		err = poll.Poll(t.Context(), func() error { return r.checkProblems(t, deleted) })
	}
	if err != nil {
		t.Fatalf("%s: %v", step, err)
	}
	r.checkNoRestarts(t)
	if r.probes != nil {
		r.probes.check(t, step)
	}
	t.Logf("%4.1f s  %s", time.Since(began).Seconds(), step)
}

// checkProblems returns an error unless `problems` has exactly the deleted pools. Without both automatic pools, it must
// also report that new pods get no address.
func (r *run) checkProblems(t *testing.T, deleted []string) error {
	out, err := r.try(t.Context(), "kubectl causeway problems")
	if err != nil {
		return err
	}
	var rows []string
	for _, row := range strings.Split(out, "\n")[1:] {
		// The test's additional pools are outside kube-proxy's range, and its additional peers have no router.
		if !strings.Contains(row, "clusterCIDR") && !strings.Contains(row, "selects no node") {
			rows = append(rows, row)
		}
	}
	const noAddress = "new pods get no address: no usable pool"
	if slices.Contains(deleted, inUse["pods-ipv4"]) && slices.Contains(deleted, inUse["pods-ipv6"]) {
		if !strings.Contains(out, noAddress) {
			return fmt.Errorf("want the warning %q:\n%s", noAddress, out)
		}
		rows = slices.DeleteFunc(rows, func(row string) bool { return strings.Contains(row, noAddress) })
	}
	missing := slices.ContainsFunc(deleted, func(cidr string) bool { return !strings.Contains(out, cidr+" of a deleted pool") })
	if missing || len(rows) != len(deleted) {
		return fmt.Errorf("want the problems of the deleted pools %v:\n%s", deleted, out)
	}
	return nil
}

// steps runs subtests in order, until one fails.
func steps(t *testing.T, all ...step) {
	for _, s := range all {
		if !t.Run(s.name, s.run) {
			return
		}
	}
}

type step struct {
	name string
	run  func(*testing.T)
}

func TestFlux(t *testing.T) {
	s := newSite(t)
	r := newRun(t, s, flux{s})
	steps(t,
		step{"pool", r.prunedPool}, step{"values", r.wrongValue}, step{"existing", r.existingObject}, step{"upgrade", r.upgrade},
		step{"options", r.options}, step{"moves", r.moves}, step{"tier", r.prunedTier},
		step{"release", r.prunedHelmRelease}, step{"second", r.secondRelease}, step{"random", r.randomCommits},
		step{"removal", func(t *testing.T) { r.removal(t, "Remove it under Flux") }})
}

func TestArgoCD(t *testing.T) {
	s := newSite(t)
	r := newRun(t, s, argo{s})
	steps(t,
		step{"pool", r.prunedPool}, step{"values", r.wrongValue}, step{"existing", r.existingObject}, step{"upgrade", r.upgrade},
		step{"options", r.options}, step{"moves", r.moves}, step{"tier", r.prunedTier},
		step{"application", r.deletedApplication}, step{"random", r.randomCommits},
		step{"removal", func(t *testing.T) { r.removal(t, "Remove it under Argo CD") }})
}
