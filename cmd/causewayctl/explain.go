package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// hopTimeout is the extra time for one node in explain, which reads all of the node's packet filter rules.
const hopTimeout = 10 * time.Second

func explainCommand(c *cluster) *cobra.Command {
	var protocol string
	cmd := &cobra.Command{
		Use: "explain A B[:PORT]", Short: "Trace a connection from A to B and back, and show where it is dropped and how to fix it", Args: cobra.ExactArgs(2),
		Long: `Trace the first packet of a connection and its reply from node to node, using each kernel's current Service rules,
routes, tunnels, policies, firewall rules and MTUs.

A and B are pods (NAMESPACE/NAME), nodes or addresses, and B may be a Service. Without a port, an ICMP echo request
is traced, or the first port of a Service. If A is outside the cluster and B is a Service or one of its addresses, the
trace starts at the nodes that advertise the address. The last step checks that B listens on the port. That
may take one SYN from the node to its pod; no other packet is sent.

B may also be a DNS name that A has resolved, if a policy of A has DNS names. No query is sent.

On a node, only that node is checked. kubectl causeway explain checks every node on the path. Segments that no node
can inspect, such as routers, are shown as "not checked".`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.Node != "" {
				return c.run(cmd, args)
			}
			q := explain.Connection{From: args[0]}
			var err error
			if q.To, q.Port, err = explain.ParseTo(args[1]); err != nil {
				return err
			}
			if q.Protocol, err = status.ParseProtocol(protocol); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), explain.Timeout)
			defer cancel()
			var f explain.Fabric = &oneNode{socket: *c.socket}
			if c.isSelected(cmd.Flags()) {
				cfg := c.Config
				cfg.Each += hopTimeout
				if f, err = fleet.Open(cfg, "causewayctl/"+release.Version(version)); err != nil {
					return fmt.Errorf("%w; to query a local agent, use --socket", err)
				}
			}
			answers, err := explain.TraceConnection(ctx, f, q)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *c.json, answers, func(w io.Writer) { printExplained(w, answers) })
		},
	}
	cmd.Flags().StringVar(&protocol, "protocol", "", "tcp, udp, sctp, udplite, icmp, icmpv6 or a number (default tcp if there is a port)")
	return cmd
}

// hopCommand returns the hidden command that explain runs on each node.
func hopCommand(socket *string) *cobra.Command {
	return &cobra.Command{
		Use: "hop QUESTION", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := url.ParseQuery(args[0])
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), explain.Timeout)
			defer cancel()
			h, err := status.FetchHop(ctx, *socket, v)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), true, h, nil)
		},
	}
}

// oneNode is an explain.Fabric that queries only the local agent.
type oneNode struct{ socket, name string }

func (n *oneNode) Find(ctx context.Context, name string) (explain.Place, error) {
	p, err := status.FetchPlace(ctx, n.socket, name)
	if errors.Is(err, explain.ErrNotFound) {
		return p, explain.ErrNotLocal
	}
	return p, err
}

func (n *oneNode) Hop(ctx context.Context, node string, q explain.HopRequest) (*explain.Hop, error) {
	if err := n.readName(ctx); err != nil {
		return nil, err
	}
	if node != n.name {
		return nil, errors.New(notQueried)
	}
	return status.FetchHop(ctx, n.socket, q.Values())
}

func (n *oneNode) Resolved(ctx context.Context, node string, client netip.Addr, name string) ([]netip.Addr, error) {
	names, err := status.FetchDNSNames(ctx, n.socket, client.String(), name)
	if err != nil {
		return nil, err
	}
	if node != names.Node {
		return nil, errors.New(node + ": " + notQueried)
	}
	return names.Addresses(name)
}

const notQueried = "not queried; run kubectl causeway explain to include other nodes"

func (n *oneNode) readName(ctx context.Context) error {
	if n.name != "" {
		return nil
	}
	st, err := status.Fetch(ctx, n.socket)
	if err == nil {
		n.name = st.Node
	}
	return err
}

func (n *oneNode) Advertisements(ctx context.Context, a netip.Addr) (explain.Advertisements, error) {
	if err := n.readName(ctx); err != nil {
		return explain.Advertisements{}, err
	}
	list, err := status.FetchRoutes(ctx, n.socket, routeValues("", []string{a.String()}))
	return explain.Advertisements{
		Routes: map[string][]model.RouteReasons{n.name: list.Routes}, Unreachable: map[string]string{"other than " + n.name: notQueried},
	}, err
}

// WhyNotAdvertised returns nothing, because an agent finds a Service only by its name.
func (n *oneNode) WhyNotAdvertised(context.Context, netip.Addr) (string, map[string]string) {
	return "", nil
}

// printExplained prints the findings for each path, followed by all of its steps.
func printExplained(w io.Writer, answers []*explain.Answer) {
	for i, a := range answers {
		if i > 0 {
			fmt.Fprintln(w)
		}
		text := a.Text()
		fmt.Fprintf(w, "%s: %s\n", text.Connection, text.Summary)
		for _, t := range text.Trips {
			for _, trouble := range t.Troubles {
				fmt.Fprintln(w, trouble)
			}
			fmt.Fprintln(w, "DIRECTION\tNODE\tWHERE\tVERDICT\tWHY")
			for _, l := range t.Steps {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", l.Direction, l.Node, l.Where, l.Verdict, l.Why)
			}
		}
		if text.More > 0 {
			fmt.Fprintf(w, "and %s of the Service\n", plural.Count(text.More, "more pod", "more pods"))
		}
	}
}
