package bgp

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestUnexportedPool(t *testing.T) {
	s := base()
	s.Pools = append(s.Pools, model.Pool{Name: "lan", CIDR: prefix("192.168.0.0/16"), DisableBGPExport: true})
	s.BGP.Services.LoadBalancerIPs = []netip.Prefix{prefix("192.168.7.0/24"), prefix("198.51.100.0/24")}
	speaker, problems := Desired(Input{Snapshot: s, Node: "a"})
	if !slices.Contains(speaker.Exchange.Unexported, prefix("192.168.0.0/16")) {
		t.Errorf("unexported: %v", speaker.Exchange.Unexported)
	}
	if len(problems) != 1 || problems[0].Object.Name != "lan" || problems[0].Field != ".spec.disableBGPExport" {
		t.Errorf("problems: %v", problems)
	}
	adverts := WithServices(s, nil, []Advert{{Prefix: prefix("192.168.7.0/24")}, {Prefix: prefix("198.51.100.0/24")}})
	if !slices.Equal(adverts[0].Communities, []string{UnexportedMark}) || len(adverts[1].Communities) > 0 {
		t.Errorf("adverts: %v", adverts)
	}
}

// TestTooManyPrefixCommunities checks that nested entries cannot make a re-advertised route too large for a message.
func TestTooManyPrefixCommunities(t *testing.T) {
	s := base()
	for i, cidr := range []string{"10.0.0.0/8", "10.244.0.0/16"} {
		e := model.PrefixCommunities{CIDR: prefix(cidr)}
		for j := range 100 {
			e.Communities = append(e.Communities, fmt.Sprintf("%d:%d", i, j))
		}
		s.BGP.PrefixCommunities = append(s.BGP.PrefixCommunities, e)
	}
	speaker, problems := Desired(Input{Snapshot: s, Node: "a"})
	if len(speaker.PrefixCommunities) != 1 || speaker.PrefixCommunities[0].CIDR.Bits() != 8 || len(problems) != 1 {
		t.Errorf("%d entries apply; problems: %v", len(speaker.PrefixCommunities), problems)
	}
}
