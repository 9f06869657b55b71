package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/status"
)

func rotateKeyCommand(socket *string, asJSON *bool) *cobra.Command {
	return &cobra.Command{
		Use: "rotate-key", Short: "Replace this node's private WireGuard keys",
		Long: "Replace this node's private WireGuard keys, and publish the new public keys.\n\n" +
			"Packets between this node's pods and another node's are dropped until that node has read the new key.\n" +
			"They are never sent in clear text.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := status.RotateKeys(cmd.Context(), *socket)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *asJSON, st.WireGuard, func(w io.Writer) {
				for _, d := range st.WireGuard.Devices {
					fmt.Fprintf(w, "%s of %s has the public key %s\n", d.Name, st.Node, d.PublicKey)
				}
			})
		},
	}
}
