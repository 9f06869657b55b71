package egress

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// agents gives explain access to all nodes, as the API server does in Kubernetes.
type agents struct{ *fabric }

func (a agents) Hop(ctx context.Context, node string, q explain.HopRequest) (*explain.Hop, error) {
	out, err := a.Node(node).Exec(ctx, "causewayctl", "hop", q.Values().Encode())
	if err != nil {
		return nil, err
	}
	h := new(explain.Hop)
	return h, json.Unmarshal([]byte(out), h)
}

// Find resolves only the nodes' addresses. The routes lead to all other destinations.
func (a agents) Find(ctx context.Context, name string) (explain.Place, error) {
	for _, n := range a.Agents() {
		if out, _ := n.Exec(ctx, "ip", "-o", "address", "show", "to", name); out != "" {
			return explain.Place{Name: name, Node: n.Name(), Addresses: []netip.Addr{netip.MustParseAddr(name)}}, nil
		}
	}
	return explain.Place{Name: name}, nil
}

// explained follows a connection of each client through the active holder and back. The holder's firewall drops by
// default, so the prediction depends on Causeway's accept rules.
func explained(t *testing.T, f *fabric) {
	const bgpAndBFD = "iptables %[1]s INPUT -p tcp -j ACCEPT; iptables %[1]s INPUT -p udp --dport 3784 -j ACCEPT; "
	sh(t, f.Node("n1"), bgpAndBFD+"iptables -P INPUT DROP; iptables -P FORWARD DROP", "-I")
	defer sh(t, f.Node("n1"), "iptables -P INPUT ACCEPT; iptables -P FORWARD ACCEPT; "+bgpAndBFD, "-D")
	awaitSource(t, f.clients["n3"], partner, egressAddress)
	for node, client := range f.clients {
		for i, from := range addressesOf(client) {
			a, err := explain.Follow(t.Context(), agents{f}, node, explain.Packet{From: from, To: partner[i], Protocol: model.ProtocolTCP, Port: portSource, FromPort: 49152})
			must(t, err)
			text := a.Text()
			steps := text.Trips[0].Steps
			translated := slices.ContainsFunc(steps, func(l explain.Line) bool {
				return l.Node == "n1" && strings.Contains(l.Why, "the source is translated")
			})
			last := steps[len(steps)-1]
			if !strings.HasPrefix(text.Summary, fmt.Sprintf("passes all checked steps with the source %s;", egressAddress[i])) ||
				!translated || last.Direction != "reply" || last.Node != node || last.Where != "to" {
				t.Errorf("from %s: %s\n%s", node, text.Summary, strings.ReplaceAll(fmt.Sprint(steps), "} {", "\n"))
			}
		}
	}

	// The holder's rules see the alias of the client's node.
	const dropAliases = "iptables -t mangle %[1]s FORWARD -s %[2]s -p tcp -j DROP; ip6tables -t mangle %[1]s FORWARD -s %[3]s -p tcp -j DROP"
	sh(t, f.Node("n1"), dropAliases, "-I", model.EgressAliases[0], model.EgressAliases[1])
	defer sh(t, f.Node("n1"), dropAliases, "-D", model.EgressAliases[0], model.EgressAliases[1])
	awaitUnreachable(t, f.clients["n3"], partner, portSource)
	a, err := explain.Follow(t.Context(), agents{f}, "n3", explain.Packet{From: addressesOf(f.clients["n3"])[0], To: partner[0], Protocol: model.ProtocolTCP, Port: portSource})
	must(t, err)
	if text := fmt.Sprint(a.Text()); !strings.Contains(text, "drops it") {
		t.Errorf("with a rule that drops the aliases: %s", text)
	}
}
