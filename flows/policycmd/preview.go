package policycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// previewer has the flags of `policy preview`.
type previewer struct {
	in                      *input
	files                   manifestReader
	change                  analysis.Change
	apply, remove, previous []string
	strict                  bool
}

func previewCommand(open query.Open, asJSON *bool) *cobra.Command {
	cmd := &cobra.Command{
		Use: "preview", Short: "List the recorded flows that a release or a policy change would break or newly allow", Args: cobra.NoArgs,
		Long: `Evaluate the recorded flows before and after a change of policies, labels, workloads and Services. The command changes nothing.

Exit codes: 0, no recorded flow breaks; 1, an error, or no records; 3, recorded flows break; 4, evidence is missing,
because an agent did not answer or a flow is uncertain.`,
		Example: "  helm template shop ./chart -n shop | kubectl causeway policy preview -n shop --release shop -f -\n" +
			"  kubectl causeway policy preview --previous old/ -f new/",
	}
	p := &previewer{in: newInput(cmd, open, true)}
	f := cmd.Flags()
	f.StringSliceVarP(&p.apply, "filename", "f", nil, "`file` or directory with objects to apply, or - for standard input; repeatable")
	f.StringSliceVar(&p.remove, "delete", nil, "`file` or directory with objects to delete, or - for standard input; repeatable")
	f.StringSliceVar(&p.previous, "previous", nil, "`file` or directory with the earlier version of -f; its objects that -f lacks are deleted; repeatable")
	f.StringVar(&p.change.Release.Name, "release", "", "`name` of the Helm release, Flux Kustomization or Argo CD Application that -f replaces; its objects that -f lacks are deleted")
	f.StringVar(&p.change.FieldManager, "field-manager", "", "apply on the server's side as this `manager` (default: in the way that each object was applied last)")
	f.BoolVar(&p.change.Replace, "replace", false, "write the objects as kubectl replace does (default: only if all are output of kubectl get)")
	f.BoolVar(&p.strict, "fail-on-gaps", false, "also exit with 4 if there are warnings, or times without records")
	f.BoolVar(&p.change.Staged, "staged", false, "evaluate the cluster's staged policies as if they were enforced")
	f.BoolVarP(&p.files.recursive, "recursive", "R", false, "also read subdirectories")
	f.StringVarP(&p.files.namespace, "namespace", "n", "", "namespace of the Helm release, and of objects that have none (default: the context's, or \"default\" with --from)")
	cmd.MarkFlagsOneRequired("filename", "delete", "staged")
	cmd.MarkFlagsMutuallyExclusive("replace", "field-manager")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o, err := p.run(cmd)
		if err != nil {
			return err
		}
		if err := show(cmd.OutOrStdout(), *asJSON, o, printOutcome); err != nil {
			return err
		}
		return p.result(o)
	}
	return cmd
}

func (p *previewer) run(cmd *cobra.Command) (*analysis.Outcome, error) {
	if len(p.apply) == 0 && (len(p.previous) > 0 || p.change.Release.Name != "") {
		return nil, errors.New("--previous and --release need the new objects as -f")
	}
	e, err := p.in.read(cmd)
	if err != nil {
		return nil, err
	}
	if err := p.readChange(cmd, e.Cluster); err != nil {
		return nil, err
	}
	// These flags describe an apply.
	applies := p.change.Release.Name != "" || p.change.FieldManager != "" || len(p.previous) > 0
	guessed := !applies && !cmd.Flags().Changed("replace") && len(p.change.Apply) > 0
	if guessed {
		p.change.Replace = !slices.ContainsFunc(p.change.Apply, func(m file.Manifest) bool { return !release.IsSaved(m) })
	}
	refusals, err := p.dryRun(cmd.Context(), &p.change)
	if err != nil {
		return nil, err
	}
	o, err := analysis.Preview(e.Report, e.Cluster, p.change)
	if err != nil {
		return nil, err
	}
	o.Missing = append(o.Missing, refusals...)
	if guessed {
		other := p.change
		other.Replace = !other.Replace
		if _, err := p.dryRun(cmd.Context(), &other); err != nil {
			return nil, err
		}
		o.CompareMethod(e.Report, e.Cluster, p.change, other)
	}
	if len(p.files.skipped) > 0 {
		o.Warnings = append(o.Warnings, "subdirectories are read only with --recursive: "+plural.List(p.files.skipped, maxListed))
	}
	return o, nil
}

// dryRun is DryRun, if the input is a cluster.
func (p *previewer) dryRun(ctx context.Context, change *analysis.Change) (refusals []string, err error) {
	if p.in.clients == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, objectsTimeout)
	defer cancel()
	return DryRun(ctx, p.in.clients.Dynamic, change)
}

func (p *previewer) readChange(cmd *cobra.Command, c *analysis.Cluster) (err error) {
	files := &p.files
	// kubectl refuses objects of another namespace than that of -n. A Helm release can have them.
	files.explicit = files.namespace != "" && p.change.Release.Name == "" && len(p.previous) == 0
	if files.namespace == "" && p.in.clients != nil {
		if files.namespace, err = contextNamespace(cmd); err != nil {
			return err
		}
	}
	if !c.Standalone {
		files.namespace = cmp.Or(files.namespace, "default")
	}
	files.stdin, files.options, files.standalone = cmd.InOrStdin(), c.Options(), c.Standalone
	p.change.Release.Namespace = files.namespace
	if p.change.Apply, err = files.read(p.apply); err != nil {
		return err
	}
	if p.change.Delete, err = files.read(p.remove); err != nil {
		return err
	}
	p.change.Previous, err = files.read(p.previous)
	return err
}

// result returns the error that has the exit code of an outcome.
func (p *previewer) result(o *analysis.Outcome) error {
	switch broken := len(o.Broken()); {
	case broken > 0:
		return exitError{fmt.Errorf("the change denies %s", plural.Count(broken, "recorded flow", "recorded flows")), ExitDenied}
	case len(o.Missing) > 0:
		return exitError{errors.New("the result is unknown: " + query.Printable(strings.Join(o.Missing, "; "))), ExitIncomplete}
	case p.strict && o.Incomplete():
		return exitError{errors.New("the preview has gaps, warnings or uncertain flows"), ExitIncomplete}
	}
	return nil
}
