package sanitize

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/osrg/gobgp/v3/pkg/apiutil"

	wire "github.com/causeway-net/causeway/test/bgpwire"
	"github.com/causeway-net/causeway/test/sandbox"
)

var messagesFlag = flag.Int("messages", 100_000, "number of messages of TestRandomUpdates")

func generator(seed uint64, kind byte) *wire.Generator {
	g := &wire.Generator{Rand: rand.New(rand.NewPCG(seed, uint64(kind))), ASN: 65001, Internal: kind&1 != 0, FourOctet: kind&2 != 0, AddPath: kind&4 != 0}
	if g.Internal {
		g.ASN = localAS
	}
	return g
}

// TestRandomUpdates checks that well-formed UPDATEs keep their meaning, and that GoBGP accepts the result of damaged ones.
// Half of the messages are damaged.
func TestRandomUpdates(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d, %d messages", seed, *messagesFlag)
	const kinds = 8
	internal := establishedRig(t, generator(0, 1).Open(peerID))
	outcomes := map[Action]int{}
	for kind := range byte(kinds) {
		g := generator(seed, kind)
		r := establishedRig(t, g.Open(peerID))
		for range *messagesFlag / kinds / 2 {
			u := g.Next()
			checkMeaning(t, r, &internal.Session, u)
			if _, fault := r.receive(g.Damage(u.Message)); fault != nil {
				outcomes["session reset"]++
			} else if len(r.faults) > 0 {
				outcomes[r.faults[len(r.faults)-1].Action]++
			}
		}
	}
	t.Logf("damaged messages: %v", outcomes)
	if len(outcomes) != 4 {
		t.Errorf("the damaged messages do not reach every kind of error handling")
	}
}

func checkMeaning(t *testing.T, r *rig, to *Session, u wire.Generated) {
	parsed, fault := r.receive(u.Message)
	if fault != nil || len(r.faults) > 0 {
		t.Fatalf("%x is well-formed: %v %v", u.Message, fault, r.faults)
	}
	got := meaningOf(parsed)
	if !slices.Equal(got.announced, u.Announced) || !slices.Equal(got.withdrawn, u.Withdrawn) || !slices.Equal(got.asPath, u.ASPath) || got.endOfRIB != nil {
		t.Fatalf("%x\n got %+v\nwant %+v", u.Message, got, u)
	}
	sent := export(t, to, got.attributes)
	for _, want := range u.Transitive {
		if !slices.ContainsFunc(sent, func(a wire.Attribute) bool {
			return a.Type == want.Type && a.Flags&want.Flags == want.Flags && a.Flags&15 == 0 && bytes.Equal(a.Value, want.Value)
		}) {
			t.Fatalf("%x: %x is not among the re-advertised attributes %x", u.Message, want, sent)
		}
	}
}

// FuzzUpdate passes any UPDATE through a Session, GoBGP's parser and API, and another Session.
func FuzzUpdate(f *testing.F) {
	for _, s := range wire.Samples {
		f.Add(byte(2), wire.Route(netip.MustParsePrefix("10.0.0.0/8"), wire.SampleAS, peerID, s.Attributes...)[HeaderLength:])
	}
	for i := range byte(64) {
		f.Add(i, generator(1, i).Next().Message[HeaderLength:])
	}
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		r := establishedRig(t, generator(0, kind).Open(peerID))
		parsed, _ := r.receive(wire.Message(wire.TypeUpdate, body[:min(len(body), 5000)]))
		got := meaningOf(parsed)
		if len(got.endOfRIB) > 0 && len(body) > 11 {
			t.Errorf("%x became End-of-RIB", body)
		}
		if _, err := apiutil.MarshalPathAttributes(got.attributes); err != nil {
			t.Error(err)
		}
		seen := map[byte]bool{}
		for _, a := range export(t, &r.Session, got.attributes) {
			if seen[a.Type] {
				t.Errorf("attribute %d is sent twice", a.Type)
			}
			seen[a.Type] = true
		}
	})
}

// FuzzOpen passes any OPEN through a Session and GoBGP's parser and API. Both must then agree on ADD-PATH and the families.
func FuzzOpen(f *testing.F) {
	for _, c := range unusualCapabilities {
		f.Add(wire.Open(65001, 90, peerID, c, wire.IPv4Unicast, wire.AddPath)[HeaderLength:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r := newRig(t)
		if _, fault := r.receive(wire.Message(wire.TypeOpen, body[:min(len(body), 5000)])); fault != nil {
			return
		}
		_, _ = r.receive(wire.Message(wire.TypeKeepalive))
		for _, prefixes := range [][]byte{{8, 10}, {0, 0, 0, 1, 8, 10}} {
			_, _ = r.receive(wire.Update(prefixes, nil, nil))
			_, _ = r.receive(wire.Update(nil, wire.Encode(wire.Unreach(2, prefixes)), nil))
		}
	})
}
