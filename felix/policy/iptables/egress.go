package iptables

import "github.com/causeway-net/causeway/internal/model"

// EgressHooks returns the filter rules that let the traffic of egress addresses pass a default DROP policy (Docker, ufw):
// what the node forwards from their links, and its own packets with mark. It returns none for mark 0. felix/features/egress has
// checked the senders. The rules are appended, so that explicit drop rules of the host's firewall still apply.
func EgressHooks(mark uint32) []Hook {
	if mark == 0 {
		return nil
	}
	return []Hook{
		appended("INPUT", marked(mark)...), appended("OUTPUT", marked(mark)...),
		appended("FORWARD", "-i", model.EgressDevice+"+"), appended("FORWARD", "-o", model.EgressDevice+"+"),
	}
}
