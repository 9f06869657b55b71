package main

import (
	"fmt"
	"net"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/flows/servicemap"
	"github.com/causeway-net/causeway/internal/ctl/fabric"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/release"
)

func fabricCommand(c *cluster) *cobra.Command {
	var (
		port uint16
		rack string
	)
	cmd := &cobra.Command{
		Use: "fabric", Short: "Show a live view of the cluster in a web browser", Args: cobra.NoArgs,
		Long: `Serve a web page on 127.0.0.1 and print its URL, which contains an access token. The page shows racks, nodes, BGP
sessions, blocks, Service addresses and denied connections, and can run explain. Its service map draws the flow records.

While the page is open, the agents are queried through the API server with your credentials.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg := c.Config
			cfg.Each += hopTimeout
			f, err := fleet.Open(cfg, "causewayctl/"+release.Version(version))
			if err != nil {
				return err
			}
			page := fabric.NewServer(f, rack)
			page.Map = servicemap.New(f)
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			var lc net.ListenConfig
			l, err := lc.Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
			if err != nil {
				return err
			}
			return page.Serve(ctx, l, func(url string) {
				fmt.Fprintf(cmd.OutOrStdout(), "Open %s\nPress Ctrl-C to stop.\n", url)
			})
		},
	}
	cmd.Flags().Uint16Var(&port, "port", 0, "port on 127.0.0.1 (default: any free port)")
	cmd.Flags().StringVar(&rack, "rack", "topology.kubernetes.io/zone", "node label whose value is the rack name")
	return cmd
}
