// Package ipamcmd implements `causewayctl ipam show` and `ipam release`, which list and free persistent addresses.
package ipamcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// Cluster is the access to the Kubernetes API.
type Cluster interface {
	Blocks(context.Context) ([]v3.IPAMBlock, error)
	Clients() *kubeapi.Clients
}

// Config connects the commands to causewayctl. All fields are required.
type Config struct {
	Open func() (Cluster, error)
	// Print writes value as JSON, or the table of text.
	Print func(to io.Writer, value any, text func(io.Writer)) error
}

// address is a persistent address.
type address struct {
	Address   netip.Addr `json:"address"`
	Kind      string     `json:"kind"`
	Namespace string     `json:"namespace"`
	Name      string     `json:"name"` // of the machine, or of the replica's pod
	Handle    string     `json:"handle"`
	Absent    bool       `json:"absent"`
	Holder    holder     `json:"holder,omitzero"`
	Alternate holder     `json:"alternate,omitzero"`

	block netip.Prefix
}

type holder struct {
	Pod  string `json:"pod"`
	Node string `json:"node"`
}

func (h holder) String() string {
	if h.Node == "" {
		return "-"
	}
	return h.Pod + " on " + h.Node
}

func (a address) owner() string {
	return ipam.Workload{Kind: a.Kind, Namespace: a.Namespace, Name: a.Name}.String()
}

// list returns the persistent addresses, sorted. It skips malformed blocks, which `ipam check` reports.
func list(blocks []v3.IPAMBlock) []address {
	out := []address{}
	for i := range blocks {
		b, err := manifest.FromV3(&blocks[i])
		if err != nil {
			continue
		}
		for n, s := range b.Slots {
			w, ok := s.Workload()
			if !ok {
				continue
			}
			out = append(out, address{
				Address: b.Addr(n), Kind: w.Kind, Namespace: w.Namespace, Name: w.Name, Handle: s.Handle, Absent: s.Vacant(), block: b.CIDR,
				Holder:    holder{s.Attrs[ipam.AttrPod], s.Attrs[ipam.AttrNode]},
				Alternate: holder{s.Alternate[ipam.AttrPod], s.Alternate[ipam.AttrNode]},
			})
		}
	}
	slices.SortFunc(out, func(a, b address) int { return a.Address.Compare(b.Address) })
	return out
}

// Places returns each persistent address of the blocks, with the node of its active pod.
func Places(blocks []v3.IPAMBlock) (out []explain.Place) {
	for _, a := range list(blocks) {
		out = append(out, explain.Place{
			Name: a.Address.String(), Addresses: []netip.Addr{a.Address}, Node: cmp.Or(a.Holder.Node, a.Alternate.Node), Owner: a.owner(), Absent: a.Absent,
		})
	}
	return out
}

func (c Config) read(ctx context.Context) (Cluster, []address, error) {
	cluster, err := c.Open()
	if err != nil {
		return nil, nil, err
	}
	blocks, err := cluster.Blocks(ctx)
	return cluster, list(blocks), err
}

// Show returns the command `ipam show`.
func Show(c Config) *cobra.Command {
	return &cobra.Command{
		Use: "show [NAMESPACE[/NAME]|ADDRESS]", Short: "List persistent addresses with their workloads and pods", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, all, err := c.read(cmd.Context())
			if err != nil {
				return err
			}
			for _, arg := range args {
				addr, _ := netip.ParseAddr(arg)
				all = slices.DeleteFunc(all, func(a address) bool {
					return a.Address != addr && a.Namespace != arg && a.Namespace+"/"+a.Name != arg
				})
			}
			return c.Print(cmd.OutOrStdout(), all, func(w io.Writer) { printTable(w, all) })
		},
	}
}

func printTable(w io.Writer, all []address) {
	if len(all) == 0 {
		fmt.Fprintln(w, "No persistent address found. kubectl causeway addresses lists the addresses of all pods.")
		return
	}
	fmt.Fprintln(w, "ADDRESS\tOWNER\tHOLDER\tALTERNATE")
	for _, a := range all {
		active := a.Holder.String()
		if a.Absent {
			active = "absent"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", a.Address, a.owner(), active, a.Alternate)
	}
}
