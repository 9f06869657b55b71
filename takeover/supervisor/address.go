package supervisor

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// addressChanges reports the node's addresses that autodetection would replace after the takeover. Among several
// matching links Calico selects the last, and the agent the first.
func addressChanges(methods [2]string, self *model.Node) (problems []string) {
	for i, present := range []netip.Prefix{self.IPv4, self.IPv6} {
		m, err := nodeaddr.Parse(methods[i], i == 1)
		if err != nil || !present.IsValid() || !m.Detects() || m.Kind == nodeaddr.CanReach {
			continue
		}
		// The agent keeps the address if the method finds none.
		if next, err := felix.NextAddress(m, present); err == nil && next.Prefix.Addr() != present.Addr() {
			problems = append(problems, fmt.Sprintf("after the takeover the method %s would change the node's address from %s to %s of %s; "+
				"give calico-node a method that matches one link, such as cidr=%s, and run `kubectl causeway takeover start` again", m, present.Addr(), next.Prefix.Addr(), next.Link, present.Masked()))
		}
	}
	return problems
}
