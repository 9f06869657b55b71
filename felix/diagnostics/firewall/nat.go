package firewall

import (
	"os"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// HasNAT reports whether the thread's network namespace has a chain that can redirect incoming packets. It returns true
// if the chains cannot be listed.
func HasNAT() bool {
	for _, file := range []string{"ip_tables_names", "ip6_tables_names"} {
		names, _ := os.ReadFile("/proc/thread-self/net/" + file) // missing without legacy iptables
		if slices.Contains(strings.Fields(string(names)), "nat") {
			return true
		}
	}
	var chains []nft.Chain
	if err := nft.With(func(conn *nft.Conn) (err error) {
		chains, err = conn.Chains(nft.AnyFamily)
		return err
	}); err != nil {
		return !nft.Unsupported(err)
	}
	return slices.ContainsFunc(chains, func(c nft.Chain) bool { return c.Type == "nat" && c.Hook == "prerouting" })
}
