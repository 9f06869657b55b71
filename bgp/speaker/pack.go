package speaker

import (
	"bytes"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/encoding/protowire"
)

// pack adds the prefix of an event to the paths of an earlier one (child.PackedKey), and reports whether it could:
// the two must differ in nothing else that the agent reads.
func pack(earlier, event []*api.Path) bool {
	if !onePrefix(earlier) || !onePrefix(event) || !slices.EqualFunc(earlier, event, sameButPrefix) {
		return false
	}
	earlier[0].NlriBinary = protowire.AppendBytes(earlier[0].NlriBinary, event[0].Nlri.Value)
	return true
}

func onePrefix(paths []*api.Path) bool {
	return len(paths) > 0 && !slices.ContainsFunc(paths, func(p *api.Path) bool { return !sameNLRI(p, paths[0]) })
}

// sameButPrefix compares the fields that slim keeps.
func sameButPrefix(a, b *api.Path) bool {
	return a.IsWithdraw == b.IsWithdraw && a.IsNexthopInvalid == b.IsNexthopInvalid &&
		a.NeighborIp == b.NeighborIp && a.SourceAsn == b.SourceAsn && a.SourceId == b.SourceId &&
		a.Family.GetAfi() == b.Family.GetAfi() && a.Family.GetSafi() == b.Family.GetSafi() &&
		bytes.Equal(attribute(a, nextHopType), attribute(b, nextHopType)) &&
		bytes.Equal(withoutNLRIs(attribute(a, mpReachType)), withoutNLRIs(attribute(b, mpReachType)))
}

// The ends of the type URLs of the attributes that hold next hops.
const (
	nextHopType = ".NextHopAttribute"
	mpReachType = ".MpReachNLRIAttribute"
)

// attribute returns the encoded attribute of that type, or nil.
func attribute(p *api.Path, typ string) []byte {
	for _, a := range p.Pattrs {
		if strings.HasSuffix(a.TypeUrl, typ) {
			return a.Value
		}
	}
	return nil
}

// withoutNLRIs cuts the prefixes off the end of an encoded MpReachNLRIAttribute.
func withoutNLRIs(attr []byte) []byte {
	const nlris = 3 // api/attribute.proto
	end := 0
	for at := 0; at < len(attr); {
		field, _, n := protowire.ConsumeField(attr[at:])
		if n < 0 {
			return attr
		}
		if at += n; field != nlris {
			end = at
		}
	}
	return attr[:end]
}
