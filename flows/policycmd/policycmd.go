// Package policycmd has the commands `policy preview`, `policy suggest`, `policy unused` and `flows export`. It reads
// their inputs from a cluster, a standalone node or an export file, and prints the results of flows/analysis.
package policycmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Exit codes. Errors exit with 1, and the Go runtime uses 2.
const (
	ExitDenied     = 3
	ExitIncomplete = 4
)

type exitError struct {
	error
	code int
}

func (e exitError) ExitCode() int { return e.code }

// objectsTimeout limits the reading of the datastore.
const objectsTimeout = 5 * time.Minute

// input selects the records and the objects.
type input struct {
	open    query.Open
	since   query.Period
	from    string
	clients *kubeapi.Clients // nil unless read has used a kubeconfig
}

func newInput(cmd *cobra.Command, open query.Open, offline bool) *input {
	in := &input{open: open, since: query.Period(flows.Retention)}
	cmd.Flags().Var(&in.since, "since", "period of the records, such as 12h or 7d")
	if offline {
		cmd.Flags().StringVar(&in.from, "from", "", "read records and policies from this `file` of \"flows export\", not from the cluster")
	}
	return in
}

func (in *input) read(cmd *cobra.Command) (*Export, error) {
	if cmd.Flags().Changed("from") {
		return in.readFile(cmd)
	}
	source, err := in.open(cmd)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), objectsTimeout)
	defer cancel()
	e := &Export{}
	if source.Fleet != nil {
		in.clients = source.Fleet.Clients()
		e.Cluster, err = ReadCluster(ctx, in.clients)
	} else {
		e.Cluster, err = readStandalone(ctx, source.Socket)
	}
	if err == nil {
		e.Report, err = source.Read(cmd.Context(), query.Request{Since: time.Duration(in.since), AllAddresses: true})
	}
	return e, err
}

func (in *input) readFile(cmd *cobra.Command) (*Export, error) {
	for _, name := range []string{"since", "node", "socket", "kubeconfig", "context"} {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s does not apply with --from; pass it to `flows export`", name)
		}
	}
	f, err := os.Open(in.from)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	defer f.Close()
	e, err := ReadExport(f)
	if err != nil {
		return nil, fmt.Errorf("--from %s: %w", in.from, err)
	}
	return e, nil
}

// Commands returns the subcommands of `policy`.
func Commands(open query.Open, asJSON *bool) []*cobra.Command {
	return []*cobra.Command{previewCommand(open, asJSON), suggestCommand(open, asJSON), unusedCommand(open, asJSON)}
}

func suggestCommand(open query.Open, asJSON *bool) *cobra.Command {
	cmd := &cobra.Command{Use: "suggest -n NAMESPACE", Short: "Print NetworkPolicies that allow the recorded flows of a namespace", Args: cobra.NoArgs}
	in := newInput(cmd, open, true)
	namespace := cmd.Flags().StringP("namespace", "n", "", "namespace to write policies for")
	domains := analysis.ExactDomains
	cmd.Flags().Var(&domains, "domains", "recorded DNS names to write instead of addresses: exact, wildcard (also where there were too many to record) or none")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *namespace == "" {
			return errors.New("name a namespace with -n")
		}
		e, err := in.read(cmd)
		if err != nil {
			return err
		}
		s, err := analysis.Suggest(e.Report, e.Cluster, *namespace, domains)
		if err != nil {
			return err
		}
		if !*asJSON { // standard output often goes straight to kubectl
			_ = show(cmd.ErrOrStderr(), false, s, printReview)
		}
		switch err := show(cmd.OutOrStdout(), *asJSON, s, printPolicies); {
		case err != nil:
			return err
		case len(s.Broken) > 0:
			return exitError{errors.New("the policies deny recorded flows that they should allow"), ExitDenied}
		case len(s.Policies) == 0:
			return fmt.Errorf("no recorded flow of namespace %s gets a rule", *namespace)
		}
		return nil
	}
	return cmd
}

func unusedCommand(open query.Open, asJSON *bool) *cobra.Command {
	cmd := &cobra.Command{Use: "unused", Short: "List the policy rules that match no recorded flow", Args: cobra.NoArgs}
	in := newInput(cmd, open, true)
	namespace := cmd.Flags().StringP("namespace", "n", "", "list only the policies of this namespace")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		e, err := in.read(cmd)
		if err != nil {
			return err
		}
		u, err := analysis.Unused(e.Report, e.Cluster, *namespace)
		if err != nil {
			return err
		}
		return show(cmd.OutOrStdout(), *asJSON, u, printUsage)
	}
	return cmd
}

// ExportCommand returns `flows export`.
func ExportCommand(open query.Open) *cobra.Command {
	cmd := &cobra.Command{
		Use: "export FILE", Short: "Save flow records and policies, for the policy commands' --from", Args: cobra.ExactArgs(1),
		Long: "Write the flow records and the inputs of policy to FILE, or to standard output for -. The file has no Secrets.",
	}
	in := newInput(cmd, open, false)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := in.read(cmd)
		if err != nil {
			return err
		}
		if query.PrintGaps(cmd.ErrOrStderr(), e.Report.Gaps); len(e.Report.Records) == 0 {
			return analysis.ErrNoRecords
		}
		if args[0] == "-" {
			return e.Write(cmd.OutOrStdout())
		}
		var data bytes.Buffer
		if err := e.Write(&data); err != nil {
			return err
		}
		return os.WriteFile(args[0], data.Bytes(), 0o600)
	}
	return cmd
}
