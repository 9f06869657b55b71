package gobgp

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// TestScope checks which learned routes a reflector re-advertises to routers, while the configuration changes.
func TestScope(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	client := func(p *bgp.Peer) { p.RRClient, p.ClusterID = true, netip.MustParseAddr("10.255.0.1") }
	source, tor := l.router(ownASN, client), l.router(65001)
	other := l.router(ownASN, client, func(p *bgp.Peer) { p.Node = "other" })
	const pod, private, plain, all = "10.244.7.0/26", "10.245.7.0/26", "203.0.113.0/24", "0.0.0.0/0"
	limits := func() *bgp.Exchange { return exchange(source.addr, "10.244.0.0/16", "10.245.0.0/16") }
	l.want.Exchange = limits()
	l.start()
	source.bird([]string{pod, private, plain, all}, "")
	tor.bird(nil, "")
	other.bird(nil, "")
	l.up(source, tor, other)
	l.eventually("the pools and the default route are re-advertised", func() bool {
		return l.routes.len() == 4 && tor.has(pod) && tor.has(private) && other.has(private) && other.has(all)
	})
	if tor.has(plain) || tor.has(all) || other.has(plain) {
		t.Error("a route outside the pools was re-advertised")
	}

	l.want.Exchange = limits()
	l.want.Exchange.Unexported = []netip.Prefix{netip.MustParsePrefix("10.245.0.0/16")}
	l.set()
	l.eventually("disableBGPExport withdraws the route", func() bool { return !tor.has(private) && !other.has(private) })

	l.want.PrefixCommunities = []model.PrefixCommunities{{CIDR: netip.MustParsePrefix("10.244.0.0/16"), Communities: []string{"7:7"}}}
	l.set()
	l.eventually("the route gets the community", func() bool { return strings.Contains(tor.details(pod), "(7,7)") })

	l.peer(other.addr).Node = ""
	l.set()
	l.eventually("a peer that is no longer a node loses the default route", func() bool { return !other.has(all) && other.has(pod) })
}
