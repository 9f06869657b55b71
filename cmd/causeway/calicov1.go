package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/flagenv"
	"github.com/causeway-net/causeway/takeover/calicov1/copier"
)

func calicoV1Command() *cobra.Command {
	cmd := &cobra.Command{Use: "calico-v1", Short: "Copy the objects of crd.projectcalico.org/v1 to projectcalico.org/v3", Args: cobra.NoArgs}
	f := cmd.Flags()
	kubeconfig := f.String("kubeconfig", "", "path of a kubeconfig file; empty: use the pod's service account")
	namespace := f.String("namespace", "kube-system", "namespace of the agents")
	level := f.String("log-level", "info", "debug, info, warn or error")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := flagenv.Set(f, os.Environ()); err != nil {
			return err
		}
		log, err := logger(*level)
		if err != nil {
			return err
		}
		api, err := kubeapi.Load(*kubeconfig, "causeway-controller-v1/"+version)
		if err != nil {
			return err
		}
		return copier.Run(cmd.Context(), log, api, *namespace)
	}
	return cmd
}
