package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/bundle"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
)

// bundleTimeout limits the time to collect a whole bundle.
const bundleTimeout = 2 * time.Minute

func bundleCommand(c *cluster) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use: "bundle", Short: "Collect state, rules, routes and logs into one archive for a bug report", Args: cobra.NoArgs,
		Long: `Write a tar.gz for a bug report with the agent's status, rules, routes, neighbours, recent logs and versions.
Passwords, tokens and keys are redacted. Pod names and addresses are included, and so are the DNS names in policies.
The names that pods have resolved are not. If an item cannot be read, its file contains the error.

For a cluster, the archive has the status of all agents, the controller's log, and full bundles of the
` + fmt.Sprint(bundledNodes) + ` least healthy nodes. Use --node to select one node.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), bundleTimeout)
			defer cancel()
			parts := nodeParts(*c.socket)
			if c.isSelected(cmd.Flags()) {
				var err error
				if parts, err = c.parts(ctx); err != nil {
					return err
				}
			}
			return writeBundle(ctx, cmd, to, parts)
		},
	}
	cmd.Flags().StringVarP(&to, "output", "o", "", "output file, or - for standard output (default causeway-TIME.tar.gz in the current directory)")
	return cmd
}

func writeBundle(ctx context.Context, cmd *cobra.Command, to string, parts []bundle.Part) error {
	if to == "-" {
		return bundle.Write(ctx, cmd.OutOrStdout(), parts)
	}
	if to == "" {
		to = "causeway-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
	}
	f, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("%w; use -o to choose another file, or -o - for standard output", err)
	}
	if err := errors.Join(bundle.Write(ctx, f, parts), f.Close()); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), to)
	return nil
}

// nodeParts returns the bundle parts for this host.
func nodeParts(socket string) []bundle.Part {
	parts := []bundle.Part{{Name: "versions.txt", Read: versions}}
	for file, path := range map[string]string{
		"status.json": "/status", "policy.json": "/policy", "denied.json": status.DeniedWithoutNames, "routes.json": "/routes", "metrics.txt": "/metrics",
	} {
		parts = append(parts, bundle.Part{Name: "agent/" + file, Read: func(ctx context.Context, w io.Writer) error {
			return status.Copy(ctx, socket, path, w)
		}})
	}
	for _, c := range [][]string{
		{"kernel/links.txt", "ip", "-s", "-d", "link"},
		{"kernel/addresses.txt", "ip", "address"},
		{"kernel/rules.txt", "ip", "rule"},
		{"kernel/routes4.txt", "ip", "-4", "route", "show", "table", "all"},
		{"kernel/routes6.txt", "ip", "-6", "route", "show", "table", "all"},
		{"kernel/neighbours.txt", "ip", "neighbour", "show", "nud", "all"},
		{"kernel/ipsets.txt", "ipset", "list"},
		{"kernel/connections.txt", "conntrack", "-S"},
		{"bgp/neighbours.txt", "gobgp", "--target", "unix://" + filepath.Join(filepath.Dir(socket), "gobgp.sock"), "neighbor"},
	} {
		parts = append(parts, bundle.Command(c[0], c[1:]...))
	}
	parts = append(parts, bundle.Rules("kernel", nftTables)...)
	parts = append(parts, bundle.Part{Name: "kernel/sysctls.txt", Read: sysctls})
	if _, err := exec.LookPath("journalctl"); err == nil { // container logs come from the API server instead
		parts = append(parts, bundle.Command("log.txt", "journalctl", "--no-pager", "--lines=5000", "--unit=causeway", "--unit=causeway-bfd"))
	}
	return parts
}

func versions(ctx context.Context, w io.Writer) error {
	fmt.Fprintf(w, "causewayctl %s\n", release.Version(version))
	var errs []error
	for _, args := range [][]string{{"uname", "-a"}, {"ip", "-V"}, {"nft", "--version"}, {"iptables", "--version"}, {"ipset", "--version"}} {
		out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
		_, _ = w.Write(out)
		errs = append(errs, err)
	}
	for _, file := range []string{"/proc/version", "/etc/os-release"} {
		b, err := os.ReadFile(file)
		_, _ = w.Write(b)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// sysctls writes the sysctls that affect forwarding and connection tracking.
func sysctls(_ context.Context, w io.Writer) error {
	for _, pattern := range []string{
		"ipv4/ip_forward", "ipv4/conf/*/rp_filter", "ipv4/conf/*/proxy_arp", "ipv6/conf/*/forwarding", "ipv6/conf/*/accept_ra",
		"netfilter/nf_conntrack_count", "netfilter/nf_conntrack_max", "netfilter/nf_conntrack_tcp_be_liberal",
	} {
		files, err := filepath.Glob("/proc/sys/net/" + pattern)
		if err != nil {
			return err
		}
		for _, file := range files {
			b, err := os.ReadFile(file)
			if err != nil { // the interface was removed
				continue
			}
			fmt.Fprintf(w, "%s = %s", file[len("/proc/sys/"):], b)
		}
	}
	return nil
}
