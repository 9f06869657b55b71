package gobgp

import (
	"encoding/hex"
	"net/netip"
	"testing"

	"github.com/osrg/gobgp/v3/pkg/apiutil"

	"github.com/causeway-net/causeway/bgp"
)

// TestWeight checks the attribute's bytes, and that a resync reads the same weight back.
func TestWeight(t *testing.T) {
	for _, c := range []struct {
		weight bgp.Weight
		asn    uint32
		want   string
	}{
		{bgp.Weight{Endpoints: 1}, 64512, "c01008" + "0004" + "fc00" + "47f42400"},
		{bgp.Weight{Endpoints: 8, NonTransitive: true}, 4200000000, "c01008" + "4004" + "5ba0" + "49742400"},
	} {
		advert := bgp.Advert{Prefix: netip.MustParsePrefix("192.0.2.7/32"), Weight: c.weight}
		path, err := localPath(advert)
		if err != nil {
			t.Fatal(err)
		}
		if err := addWeight(path, c.weight, c.asn); err != nil {
			t.Fatal(err)
		}
		native, err := apiutil.UnmarshalPathAttributes(path.Pattrs)
		if err != nil {
			t.Fatal(err)
		}
		if wire, err := native[len(native)-1].Serialize(); err != nil || hex.EncodeToString(wire) != c.want {
			t.Errorf("%+v is %x, want %s: %v", c.weight, wire, c.want, err)
		}
		path.Pattrs, err = apiutil.MarshalPathAttributes(native)
		if got := advertOf(advert.Prefix, path); err != nil || !got.Equal(advert) {
			t.Errorf("read %+v, want %+v: %v", got, advert, err)
		}
	}
	for n := range uint32(bgp.MaxWeight + 1) {
		if got := endpointsOf(float32(n) * endpointBandwidth); got != n {
			t.Fatalf("the weight %d is read as %d", n, got)
		}
	}
}
