// Package dns implements `causewayctl dns`, which lists the names that the agents have learned from DNS answers.
package dns

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const localTimeout = 10 * time.Second

// Command returns the command. open returns the selected cluster, or nil for the agent at socket.
func Command(open func(*cobra.Command) (*fleet.Fleet, error), socket *string, asJSON *bool) *cobra.Command {
	var name, output string
	cmd := &cobra.Command{
		Use: "dns [NAMESPACE/POD|ADDRESS]", Short: "List the DNS names that pods have resolved, with their addresses and expiry", Args: cobra.MaximumNArgs(1),
		Long: `List the DNS names that pods have resolved, with their addresses and expiry. A node reads the answers of trusted
servers to the pods whose policies have DNS names. The argument selects one pod, or a host by its address.

IN A RULE is "yes" if a rule for the client, also a staged one, has the name or one of its CNAME targets. To evaluate
the rule's other conditions too, run explain NAMESPACE/POD NAME:PORT.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if output != "" && output != "json" {
				return fmt.Errorf("--output: is %q; must be json", output)
			}
			r := &report{client: strings.Join(args, ""), name: name}
			if _, err := status.ParseDNSQuery(r.client, name); err != nil {
				return err
			}
			f, err := open(cmd)
			if err != nil {
				return fmt.Errorf("%w; to query a local agent, use --socket", err)
			}
			if err := r.fetch(cmd.Context(), f, *socket); err != nil {
				return err
			}
			if err := r.write(cmd.OutOrStdout(), *asJSON || output != ""); err != nil || len(r.Silent) == 0 {
				return err
			}
			return fmt.Errorf("%s did not answer", plural.Count(len(r.Silent), "node", "nodes"))
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "list only this name or wildcard, also as a CNAME target")
	cmd.Flags().StringVarP(&output, "output", "o", "", "json is the same as --json")
	return cmd
}

// report is a query with the nodes' responses.
type report struct {
	Nodes  map[string]status.DNSNames `json:"nodes"`
	Silent []fleet.Unreachable        `json:"silent,omitempty"`

	client, name string
	local        *status.DNSNames // set if the local agent was queried
}

func (r *report) fetch(ctx context.Context, f *fleet.Fleet, socket string) (err error) {
	if f != nil {
		r.Nodes, r.Silent, err = f.DNSNames(ctx, r.client, r.name)
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	names, err := status.FetchDNSNames(ctx, socket, r.client, r.name)
	r.Nodes, r.local = map[string]status.DNSNames{names.Node: names}, &names
	return err
}

func (r *report) write(w io.Writer, asJSON bool) error {
	if !asJSON {
		return r.print(w)
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if r.local != nil {
		return enc.Encode(r.local)
	}
	return enc.Encode(r)
}
