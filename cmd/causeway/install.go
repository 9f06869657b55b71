package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/internal/process/flagenv"
)

// defaultSource is where the image has the plugins' programs.
const defaultSource = "/opt/cni/bin"

// installCommand copies the plugins' programs to the host, before the agent starts.
func installCommand() *cobra.Command {
	var source, bin string
	var takeover, linkCalico bool
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Install the CNI plugin binaries on the host",
		Long: "Install the CNI plugin binaries on the host: causeway-cni, causeway-chain, portmap, bandwidth and loopback.\n\n" +
			"The first two are always replaced. An existing portmap or bandwidth stays if it has the same or a newer version, or\n" +
			"an unknown version that supports the CNI version in use. Otherwise it is renamed as a backup. An existing loopback stays.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flagenv.Set(cmd.Flags(), os.Environ()); err != nil {
				return err
			}
			place := install.Place
			if takeover {
				place = install.PlaceBesideCalico
			}
			done, err := place(cmd.Context(), source, bin)
			for _, d := range done {
				fmt.Fprintln(cmd.OutOrStdout(), d)
			}
			if err == nil && linkCalico && !takeover { // in a takeover the agent creates the link
				err = install.LinkCalicoPlugin(bin)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&source, "source-dir", defaultSource, "directory to copy from")
	cmd.Flags().StringVar(&bin, "bin-dir", "/host/opt/cni/bin", "the container runtime's plugin directory")
	cmd.Flags().BoolVar(&linkCalico, "link-calico", false, "create the plugin calico, if it is missing, as a link to causeway-cni")
	cmd.Flags().BoolVar(&takeover, "takeover", false, "keep an existing portmap and bandwidth, because Calico uses them")
	cmd.Flags().Lookup("takeover").Hidden = true
	return cmd
}
