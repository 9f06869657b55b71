package rollout

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Status is the state of the takeover.
type Status struct {
	Stage         takeover.Stage     `json:"stage"`
	CalicoVersion string             `json:"calicoVersion"`
	Installer     takeover.Installer `json:"installer"`
	// Nodes has the agents' reports. A node whose agent is not ready is unhealthy, whatever its last report was.
	Nodes []Node `json:"nodes"`
	// Warnings are the problems of the whole cluster.
	Warnings []string `json:"warnings,omitempty"`
}

// Status reads the state of the takeover. It changes nothing.
func (r *Rollout) Status(ctx context.Context) (*Status, error) {
	stage, err := r.load(ctx)
	if err != nil {
		return nil, err
	}
	s := &Status{Stage: stage, CalicoVersion: r.calico.Version, Installer: r.calico.Installer}
	if s.Nodes, err = r.observeNodes(ctx); err != nil {
		return nil, err
	}
	if stage != takeover.Open {
		s.Warnings = []string{refuseClosed(stage).Error()}
		return s, nil
	}
	problem, err := r.controllerProblem(ctx)
	if problem != "" {
		s.Warnings = append(s.Warnings, problem)
	}
	for _, err := range []error{err, r.requireAffinity(ctx), r.requirePasswords(ctx)} {
		if err != nil {
			s.Warnings = append(s.Warnings, err.Error())
		}
	}
	return s, nil
}

func (s *Status) summary() string {
	taken := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return n.Status.Phase != takeover.Taken })
	return fmt.Sprintf("Causeway runs %d of %s.", len(taken), plural.Count(len(s.Nodes), "node", "nodes"))
}

// Print writes the status as tab-separated columns.
func (s *Status) Print(w io.Writer) {
	fmt.Fprintln(w, "NODE\tPHASE\tHEALTHY\tPODS\tNOTE")
	for _, n := range s.Nodes {
		notes, healthy := n.notes(), "no"
		if n.Reflector {
			notes = append(notes, "route reflector")
		}
		if n.Status.Healthy {
			healthy = "yes"
		}
		if len(notes) == 0 {
			notes = []string{"-"}
		}
		columns := fmt.Sprintf("%s\t%s\t%s\t%d", n.Name, cmp.Or(n.Status.Phase, "Unknown"), healthy, n.Status.Pods)
		for _, note := range notes {
			fmt.Fprintf(w, "%s\t%s\n", columns, strings.Join(strings.Fields(note), " "))
			columns = "\t\t\t"
		}
	}
	fmt.Fprintf(w, "\nTakeover of Calico %s (%s), stage %s. %s\n", s.CalicoVersion, s.Installer, s.Stage, s.summary())
	for _, warning := range s.Warnings {
		fmt.Fprintln(w, "Warning:", warning)
	}
}
