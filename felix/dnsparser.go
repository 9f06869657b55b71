package felix

import "github.com/causeway-net/causeway/felix/features/dnspolicy/parser"

// DNSParserCommand is the subcommand for which the agent's binary must call ServeDNSParser.
const DNSParserCommand = parser.Command

// ServeDNSParser is the main function of the unprivileged child that parses DNS answers.
func ServeDNSParser() error { return parser.Serve() }
