package egress

import (
	"testing"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// nodeLocalDNS checks that a client reaches an untracked server at the addresses of NodeLocal DNSCache on its node: the
// link-local one, and the cluster IP of kube-dns, which is in no range that Causeway knows.
func nodeLocalDNS(t *testing.T, f *fabric) {
	n, client := f.Node("n3"), f.clients["n3"]
	serve(t, n, portSource, writeSource)
	sh(t, n, "ip link add nodelocaldns type bridge")
	defer sh(t, n, "ip link del nodelocaldns; nft delete table inet cache")
	sh(t, n, `nft 'table inet cache { chain in { type filter hook prerouting priority -300; fib daddr type local tcp dport %d notrack; }
		chain out { type filter hook output priority -300; tcp sport %[1]d notrack; }; }'`, portSource)
	for _, cache := range []pair{pairOf("169.254.20.10", "fd00:53::10"), pairOf("10.96.0.10", "fd00:96::10")} {
		sh(t, n, "ip address add %s dev nodelocaldns; ip address add %s dev nodelocaldns nodad", cache[0], cache[1])
		awaitSource(t, client, cache, addressesOf(client))
		for i, from := range addressesOf(client) {
			a, err := explain.Follow(t.Context(), agents{f}, n.Name(), explain.Packet{From: from, To: cache[i], Protocol: model.ProtocolTCP, Port: portSource, FromPort: 49152})
			must(t, err)
			if text := a.Text(); text.Summary != "arrives" {
				t.Errorf("%+v", text)
			}
		}
	}
}
