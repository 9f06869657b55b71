package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// checked is the JSON output of `causewayctl check`.
type checked struct {
	InForce   []checkedObject  `json:"inForce"`
	Problems  []model.Problem  `json:"problems"`
	Converted []file.Converted `json:"converted,omitempty"`
	Changed   []model.Problem  `json:"changedMeaning,omitempty"`
	Skipped   file.KindCounts  `json:"skipped,omitempty"`
}

type checkedObject struct {
	model.Object
	Source  string         `json:"source"`
	Content map[string]any `json:"content,omitempty"` // with --print
}

func checkCommand(asJSON *bool) *cobra.Command {
	var (
		node        string
		withContent bool
	)
	c := &cobra.Command{
		Use: "check FILE|DIRECTORY|-...", Short: "Validate manifests without an agent or a cluster",
		Long: `Read manifests, and list the objects that would be applied and all problems. All arguments are read as one set, with their
subdirectories. "-" reads the output of helm template or kustomize build. Objects of other programs, Helm charts and
Kustomize's patches are skipped, and counted in one line.

A file or directory with a Node is read as an agent with --datastore file:///DIRECTORY would: subdirectories and other kinds are errors.

It also lists the policy fields that release 0.4.0 and earlier ones enforced differently. Read these before an upgrade.

The exit status is 1 if a file or object would be rejected, or if an object exceeds a limit of its CRD.
For an Installation of Calico's operator, the equivalent objects, flags and Helm values are printed.
For MetalLB's objects, the equivalent objects are printed, and each setting without an equivalent is listed.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := file.CheckRepository(args, cmd.InOrStdin(), watch.Options{Node: node, Policy: true})
			if err != nil {
				return err
			}
			out := checked{InForce: []checkedObject{}, Problems: append([]model.Problem{}, r.Problems...), Converted: r.Converted, Changed: r.Changed, Skipped: r.Skipped}
			for _, o := range r.Accepted {
				object := checkedObject{Object: o.Key, Source: o.Source}
				if withContent {
					object.Content = r.Content[o.Key]
				}
				out.InForce = append(out.InForce, object)
			}
			if err := writeChecked(cmd, out, *asJSON, withContent); err != nil {
				return err
			}
			wrong := 0
			for _, p := range r.Problems {
				if !p.Ignored {
					wrong++
				}
			}
			if wrong > 0 {
				return fmt.Errorf("some objects would not be applied; problems: %d", wrong)
			}
			return nil
		},
	}
	c.Flags().StringVar(&node, "node", "", "also apply this node's configuration objects (node.NAME)")
	c.Flags().BoolVar(&withContent, "print", false, "print the objects as they were read, as YAML; problems go to standard error")
	return c
}

func writeChecked(cmd *cobra.Command, c checked, asJSON, withContent bool) error {
	stdout := cmd.OutOrStdout()
	if withContent && !asJSON {
		if err := printManifests(stdout, c); err != nil {
			return err
		}
		return show(cmd.ErrOrStderr(), false, nil, func(w io.Writer) {
			printProblems(w, status.Status{Problems: c.Problems})
			printSkipped(w, c.Skipped)
		})
	}
	if err := show(stdout, asJSON, c, func(w io.Writer) { printChecked(w, c) }); err != nil || asJSON {
		return err
	}
	for _, converted := range c.Converted {
		fmt.Fprintln(stdout)
		if err := printEquivalent(stdout, converted, nil); err != nil {
			return err
		}
	}
	return nil
}

func printChecked(w io.Writer, c checked) {
	fmt.Fprintln(w, "ACCEPTED\tSOURCE")
	for _, o := range c.InForce {
		fmt.Fprintf(w, "%s\t%s\n", o.Object, o.Source)
	}
	printProblems(w, status.Status{Problems: c.Problems})
	for _, p := range c.Changed {
		fmt.Fprintf(w, "Changed after 0.4.0\t%s\n", p)
	}
	printSkipped(w, c.Skipped)
}

func printSkipped(w io.Writer, skipped file.KindCounts) {
	if len(skipped) > 0 {
		fmt.Fprintf(w, "Skipped\t%s\n", oneCell(skipped.String()))
	}
}
