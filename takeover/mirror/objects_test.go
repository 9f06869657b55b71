package mirror

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

func TestAffinityName(t *testing.T) {
	for node, want := range map[string]string{
		strings.Repeat("n", 240): strings.Repeat("n", 240) + "-10-0-0-0-26",
		strings.Repeat("n", 241): strings.Repeat("n", 228) + "-10-0-0-0-26-d6cfd52524f",
	} {
		if got := (&block{owner: node, cidr: netip.MustParsePrefix("10.0.0.0/26")}).affinityName(); got != want {
			t.Errorf("node name of %d characters: %s, want %s", len(node), got, want)
		}
	}
}

func TestAffinityFormats(t *testing.T) {
	const (
		spec   = `{"cidr":"fd00::/122","deleted":"false","node":"n1","state":"confirmed"`
		labels = `{"projectcalico.org/affinity-type":"host","projectcalico.org/hostname-hash":"DM7EHBDU4L3ELKRER4A46T6QMKAGARQI4CVWBO26S4I2IDAAW6CA","projectcalico.org/ip-version":"6"}`
	)
	for version, want := range map[string]string{
		"v3.28.5": `[` + spec + `},null]`,
		"v3.30.0": `[` + spec + `,"type":"host"},null]`,
		"v3.31.0": `[` + spec + `,"type":"host"},` + labels + `]`,
		"master":  `[` + spec + `,"type":"host"},` + labels + `]`,
	} {
		b := &block{ownerType: hostType, owner: "n1", cidr: netip.MustParsePrefix("fd00::/122")}
		u, err := diffAffinity("n1-fd00---122", nil, []*block{b}).encode(takeover.Calico{Version: version})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal([]any{u.Object["spec"], u.GetLabels()}); err != nil || string(got) != want {
			t.Errorf("%s: %s, %v; want %s", version, got, err, want)
		}
	}
}

// TestUnusualBlocks checks that a block marked as deleted counts as absent, and that a damaged one changes nothing.
func TestUnusualBlocks(t *testing.T) {
	a := &affinity{spec: affinitySpec{Node: "n1", CIDR: "10.0.0.0/31", State: "confirmed"}}
	h := &handle{spec: handleSpec{ID: "net.a", Blocks: map[string]int{"10.0.0.0/31": 1}}}
	for spec, deleted := range map[string]bool{
		`"allocations":[0,null]`:                false,
		`"allocations":[0,null],"deleted":true`: true,
		`"allocations":[7,null]`:                false,
		`"allocations":"none"`:                  false,
	} {
		u := &unstructured.Unstructured{}
		if err := u.UnmarshalJSON([]byte(`{"kind":"IPAMBlock","metadata":{"name":"10-0-0-0-31"},"spec":{"cidr":"10.0.0.0/31","affinity":"host:n1",
			"attributes":[{"handle_id":"net.a\r\neth0","secondary":{"node":"n1"}}],` + spec + `}}`)); err != nil {
			t.Fatal(err)
		}
		blocks := []*block{parseBlock(u)}
		for _, c := range []*change{diffAffinity("n1-10-0-0-0-31", a, blocks), diffHandle("net.a", h, blocks)} {
			if (c != nil) != deleted || c != nil && c.spec != nil {
				t.Errorf("%s: change %+v", spec, c)
			}
		}
	}
}

// Calico finds a stopped machine's address only through its IPAMHandle.
func TestHandleWithoutNode(t *testing.T) {
	for id, created := range map[string]bool{"net.vmi.ns.db": true, "assigned-by-hand": false} {
		u := &unstructured.Unstructured{}
		if err := u.UnmarshalJSON([]byte(`{"kind":"IPAMBlock","spec":{"cidr":"10.0.0.0/31","allocations":[0,null],"attributes":[{"handle_id":"` + id + `"}]}}`)); err != nil {
			t.Fatal(err)
		}
		if c := diffHandle(id, nil, []*block{parseBlock(u)}); (c != nil) != created {
			t.Errorf("%s: change %+v", id, c)
		}
	}
}
