package flows

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// namedSample is stored in testdata/version1-names.flows.
func namedSample() *Segment {
	s := sample()
	s.Verdicts[5].DNS = DNS{Chains: "*.example.com,api.example.org edge.cdn.test", Read: true, Expired: true, More: true}
	s.Rows[1].Expiry = 12
	return s
}

func TestFormatWithNames(t *testing.T) {
	stored, err := os.ReadFile("testdata/version1-names.flows")
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{stored, namedSample().Encode()} {
		if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, namedSample()) {
			t.Errorf("got %+v, %v", got, err)
		}
	}
	const want = `"dest_domains":["*.example.com","api.example.org"],"dest_domains_stale":true,"dest_domains_expired_seconds":12,`
	var out strings.Builder
	if err := WriteLog(&out, Join([]*Segment{namedSample()}, Directory{})); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("got %s, %v", &out, err)
	}
}

func TestLimitsOfOneAddress(t *testing.T) {
	for _, format := range []string{"n%d.r.example.org", "n%d.test", "a.n%d." + strings.Repeat("long.", 45) + "test"} {
		chains := []domain.Names{"api.example.org edge.cdn.test"}
		for i := range 32 {
			chains = append(chains, domain.Names(fmt.Sprintf(format, i)))
		}
		if d := NewDNS(chains...); !d.More || len(d.Domains()) > maxChains || len(d.Chains) > maxChainBytes+maxChains || !strings.Contains(d.Chains, "api.example.org") {
			t.Errorf("%s: %+v", format, d)
		}
	}
	if a, b := NewDNS("a.test", "b.test"), NewDNS("b.test", "a.test"); a != b || a.More {
		t.Errorf("the order changes %+v to %+v", a, b)
	}
}
