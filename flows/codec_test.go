package flows

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

var addr = netip.MustParseAddr

// sample sets every field. testdata/version1.flows has its encoding.
func sample() *Segment {
	const from = 1_790_000_000_000
	policy := model.PolicyID{Kind: model.PolicyKubernetes, Namespace: "shop", Name: "web"}
	return &Segment{
		Node: "n1", From: from, To: from + 60_000, Pools: []netip.Prefix{netip.MustParsePrefix("10.65.0.0/16")},
		Identities: map[ID]*Identity{1<<63 | 1: {
			Type: Workload, Namespace: "shop", Name: "web", Labels: map[string]string{"app": "a\nb"}, ServiceAccount: "web",
			Ports: []model.EndpointPort{{Name: "http", Protocol: 6, Port: 8080}},
		}},
		Verdicts: map[ID]*Verdict{
			3: {Decisions: []Decision{{Place: WorkloadIngress, Reason: ByRule, Tier: "default", Policy: policy, Rule: 2}}, In: "eth1"},
			5: {Decisions: []Decision{{Place: WorkloadEgress, Egress: true, Denied: true, Reason: ByTier, Tier: "default", Policy: policy}}, Out: "eth2"},
		},
		Leases: []Lease{{addr("10.65.0.1"), 1<<63 | 1, from - 5, from + 60_000}},
		Gaps:   []Gap{{Kind: LostStarts, From: Millis(from).Time(), To: Millis(from + 1000).Time(), Count: 7, Detail: "x"}},
		Rows: []Row{
			{
				Key: Key{
					Source: addr("203.0.113.9"), Dest: addr("10.65.0.1"), DestID: 1<<63 | 1, Service: netip.MustParseAddrPort("192.0.2.1:30080"),
					Verdict: 3, Port: Port{Protocol: 6, Number: 8080}, SNAT: true,
				},
				Counters: Counters{1, 2, 3, 4, 5, 1 << 40, 7, 8}, Answered: true, First: from - 2000, Owned: from, Last: from + 9000,
			},
			{
				Key:   Key{Source: addr("fd65::1"), Dest: addr("::"), SourceID: 1<<63 | 1, Verdict: 5, Port: Port{Protocol: 17, Other: true}, Denied: true},
				First: from, Owned: from, Last: from,
			},
		},
	}
}

func TestFormat(t *testing.T) {
	stored, err := os.ReadFile("testdata/version1.flows")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(stored); err != nil || !reflect.DeepEqual(got, sample()) {
		t.Errorf("version 1 decodes as %+v, %v", got, err)
	}
	if got, err := ParseLine(sample().Line()); err != nil || !reflect.DeepEqual(got, sample()) {
		t.Errorf("a line decodes as %+v, %v", got, err)
	}
	for n := range stored {
		if _, err := Decode(stored[:n]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("the first %d bytes: %v", n, err)
		}
	}
	stored[len(magic)] = Version + 1
	if _, err := Decode(stored); !errors.Is(err, ErrVersion) {
		t.Errorf("a newer version: %v", err)
	}
}

// FuzzDecode checks that every segment that Decode accepts can be joined and printed.
func FuzzDecode(f *testing.F) {
	zip, _ := gzip.NewReader(bytes.NewReader(namedSample().Encode()[len(magic)+1:]))
	plain, _ := io.ReadAll(zip)
	f.Add(plain)
	f.Fuzz(func(t *testing.T, plain []byte) {
		data := bytes.NewBuffer(append([]byte(magic), Version))
		zip, _ := gzip.NewWriterLevel(data, gzip.NoCompression)
		_, _ = zip.Write(plain)
		zip.Close()
		if s, err := Decode(data.Bytes()); err == nil {
			report := Join([]*Segment{s}, Directory{})
			Merge(report.Records)
			if err := WriteLog(io.Discard, report); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestWriteLog(t *testing.T) {
	dir := Directory{Services: map[ServicePort]Service{{Protocol: 6, Port: 30080}: {Namespace: "shop", Name: "front"}}}
	var out strings.Builder
	if err := WriteLog(&out, Join([]*Segment{sample()}, dir)); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	want := [][]string{
		{`{"gap":{"node":"n1","kind":"lost-starts"`},
		{
			`"reporter":"Dst","action":"Allow","source_name":"pub"`, `"source_ips":["203.0.113.9"]`, `"dest_service_name":"front"`,
			`"kind":"NetworkPolicy","namespace":"shop","name":"web","tier":"default","action":"Allow","rule_index":2`, `"packets_in":5,"packets_out":7`,
		},
		{`"reporter":"Src","action":"Deny"`, `"kind":"EndOfTier"`, `"trigger":{"kind":"NetworkPolicy"`, `"summarized":true`},
	}
	if len(lines) != len(want) {
		t.Fatalf("got %d lines:\n%s", len(lines), &out)
	}
	for i, parts := range want {
		for _, part := range parts {
			if !strings.Contains(lines[i], part) {
				t.Errorf("%s lacks %s", lines[i], part)
			}
		}
	}
}
