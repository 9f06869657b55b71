package bgp

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestElevatedRoute checks Calico's LOCAL_PREF for the default and a configured priority. A standby must expect it.
func TestElevatedRoute(t *testing.T) {
	for host, want := range map[string]uint32{"10.99.0.1/32": 2147483135, "fd99::1/128": 2147483547} {
		snap := base()
		snap.Felix.LiveMigration.Priority6 = 100
		in := Input{Snapshot: snap, Node: snap.Nodes[0].Name}
		machine := prefix(host)
		snap.Blocks = []model.Block{{CIDR: machine, Shared: []model.SharedAddress{{Addr: machine.Addr(), Alternate: model.Holder{Node: in.Node}}}}}
		if s, _ := Desired(in); len(s.Adverts) > 0 || !slices.Contains(s.ExpectedLocalPrefs, want) {
			t.Errorf("the standby advertises %v and expects %v, want nothing and %d", s.Adverts, s.ExpectedLocalPrefs, want)
		}
		in.Migrating = map[netip.Addr]model.Preference{machine.Addr(): model.PreferenceElevated}
		if s, _ := Desired(in); !slices.EqualFunc(s.Adverts, []Advert{{Prefix: machine, LocalPref: want}}, Advert.Equal) {
			t.Errorf("the target advertises %v, want %s with LOCAL_PREF %d", s.Adverts, host, want)
		}
		snap.Pools = []model.Pool{{CIDR: machine, DisableBGPExport: true}}
		if s, _ := Desired(in); len(s.Adverts) > 0 {
			t.Errorf("with disableBGPExport the target advertises %v", s.Adverts)
		}
	}
}
