package main

import (
	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/felix"
)

func dnsParserCommand() *cobra.Command {
	return &cobra.Command{
		Use:    felix.DNSParserCommand,
		Short:  "The parser of DNS answers; started by the agent",
		Args:   cobra.NoArgs,
		Hidden: true,
		RunE:   func(*cobra.Command, []string) error { return felix.ServeDNSParser() },
	}
}
