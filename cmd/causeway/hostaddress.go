package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/bgp/hostaddr"
	"github.com/causeway-net/causeway/bgp/hostaddr/checker"
	"github.com/causeway-net/causeway/internal/process/flagenv"
)

// hostAddressOptions are the flags of `causeway host-address`.
type hostAddressOptions struct {
	url, cert, key string
	timeout        time.Duration
	runDir         string
}

func hostAddressCommand() *cobra.Command {
	var o hostAddressOptions
	cmd := &cobra.Command{
		Use:   "host-address ADDRESS...",
		Short: "Serve an address, such as the API server's, while a local health check passes",
		Long: "Serve an address, such as the API server's, while a local health check passes.\n\n" +
			"The address is then local on this host, and the node's agent advertises it by BGP.\n" +
			"The command needs no datastore, so it can run as a static pod.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, addresses []string) error {
			if err := flagenv.Set(cmd.Flags(), withoutAgentSettings(cmd.Flags(), os.Environ())); err != nil {
				return err
			}
			return o.run(cmd.Context(), addresses)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.url, "health-url", "https://127.0.0.1:6443/readyz", "URL on a loopback address that returns status 200 while the server is healthy; its certificate is not verified")
	f.DurationVar(&o.timeout, "health-timeout", 5*time.Second, "how long the check may fail or hang; a refused connection releases the address at once")
	f.StringVar(&o.cert, "client-cert", "", "PEM file with a client certificate for the check")
	f.StringVar(&o.key, "client-key", "", "PEM file with the key of --client-cert")
	f.StringVar(&o.runDir, "run-dir", "/run/causeway", "the agent's --run-dir")
	return cmd
}

func (o hostAddressOptions) run(ctx context.Context, addresses []string) (err error) {
	switch {
	case !filepath.IsAbs(o.runDir):
		return fmt.Errorf("--run-dir %q: want an absolute path", o.runDir)
	case o.timeout < time.Second:
		return fmt.Errorf("--health-timeout %s: want 1s or more", o.timeout)
	case (o.cert == "") != (o.key == ""):
		return errors.New("--client-cert and --client-key: set both or neither")
	}
	cfg := checker.Config{Dir: filepath.Join(o.runDir, hostaddr.DirName), Timeout: o.timeout}
	for _, text := range addresses {
		addr, err := hostaddr.ParseAddress(text)
		if err != nil {
			return fmt.Errorf("address %w", err)
		}
		cfg.Addresses = append(cfg.Addresses, addr)
	}
	if cfg.Check, err = checker.HTTPCheck(o.url, o.cert, o.key); err != nil {
		return fmt.Errorf("--health-url %w", err)
	}
	if cfg.Log, err = logger("info"); err != nil {
		return err
	}
	// The agent refuses a run directory that has files and is not private.
	if err := createRunDir(o.runDir); err != nil {
		return err
	}
	return checker.Run(ctx, cfg)
}
