package file

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func encode16(s string, order binary.AppendByteOrder) []byte {
	var out []byte
	for _, u := range utf16.Encode([]rune(s)) {
		out = order.AppendUint16(out, u)
	}
	return out
}

// encodings are the text encodings that editors produce.
var encodings = []func(string) []byte{
	func(s string) []byte { return []byte(s) },
	func(s string) []byte { return []byte("\ufeff" + s) },
	func(s string) []byte { return encode16("\ufeff"+s, binary.LittleEndian) },
	func(s string) []byte { return encode16("\ufeff"+s, binary.BigEndian) },
	func(s string) []byte { return encode16(s, binary.LittleEndian) },
	func(s string) []byte { return encode16(s, binary.BigEndian) },
}

var lineEnds = []string{"\n", "\r\n", "\r"}

// TestRandomForms checks that the same objects are read regardless of how they are saved. It randomizes files, order,
// encoding, line endings and format (YAML, JSON or a JSON stream).
func TestRandomForms(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	docs, _ := split(everything)
	c := newClock()
	c.see("lab.yaml", everything)
	c.pass(settleTime)
	want := c.objects()
	if len(want.Nodes) != 1 || len(want.Pools) != 2 || len(want.Peers) != 1 {
		t.Fatalf("the sample is read as %+v", want)
	}
	for range 300 {
		texts := map[string]*strings.Builder{}
		for _, i := range rnd.Perm(len(docs)) {
			form := rnd.IntN(3)
			name := fmt.Sprintf("%d%s", rnd.IntN(3), []string{".yaml", ".json", ".YML"}[form])
			b := texts[name]
			if b == nil {
				b = &strings.Builder{}
				texts[name] = b
			}
			data, err := yaml.YAMLToJSON([]byte(docs[i].text))
			if err != nil {
				t.Fatal(err)
			}
			switch {
			case form == 1:
				b.Write(data)
			case rnd.IntN(4) == 0 && !strings.Contains(docs[i].text, "items:"): // the output of `jq .items`
				fmt.Fprintf(b, "---\n[%s]\n", data)
				continue
			default:
				fmt.Fprintf(b, "---\n# Ärger über 北\n%s\n", docs[i].text)
				continue
			}
			b.WriteString([]string{"", " ", "\n", "\n\n"}[rnd.IntN(4)])
		}
		c, saved := newClock(), ""
		for name, b := range texts {
			e, end := rnd.IntN(len(encodings)), lineEnds[rnd.IntN(len(lineEnds))]
			saved += fmt.Sprintf("%s, encoding %d, line ends %q:\n%s\n", name, e, end, b)
			s, err := text(encodings[e](strings.ReplaceAll(b.String(), "\n", end)))
			if err != nil {
				t.Fatalf("%v\n%s", err, saved)
			}
			c.see(name, s)
		}
		c.pass(settleTime)
		if got := c.build(); len(got.Problems) > 0 || !reflect.DeepEqual(c.objects(), want) {
			t.Fatalf("%s\nis read as\n%+v\nwant\n%+v\nproblems: %s", saved, c.objects(), want, problems(got))
		}
	}
}

// TestCauses checks that a message names the cause of a syntax error and not its consequence.
func TestCauses(t *testing.T) {
	pool := "apiVersion: projectcalico.org/v3\nkind: IPPool\nmetadata: {name: a}\nspec:\n"
	many := strings.Repeat("*a, ", 20000)
	for _, tc := range []struct{ in, want string }{
		{pool + "\tcidr: 10.0.0.0/8\n", "line 5 is indented with a tab, which YAML forbids; write spaces"},
		{pool + "  cidr:\u00a010.0.0.0/8\n", "line 5 has a no-break space (U+00A0); write an ordinary space"},
		{pool + "  \u00a0cidr: 10.0.0.0/8\n", "line 5 has a no-break space (U+00A0)"},
		{"apiVersion: projectcalico.org/v3\nkind:\u00a0IPPool\nmetadata: {name: a}\n", "line 2 has a no-break space"},
		{pool + "  cidr: 10.0.0.0/8\n" + pool + "  cidr: 11.0.0.0/8\n", "line 6 begins another object; add a line --- before it"},
		{pool + "  cidr: “10.0.0.0/8”\n", "line 5 has a typographic quote"},
		{pool + "  cidr: 10.0.0.0/8 # M\xfcnchen\n", "line 5 has a character that is not UTF-8; save the file as UTF-8"},
		{"# M\xfcnchen\n" + pool + "  cidr: 10.0.0.0/8\n", "line 1 has a character that is not UTF-8; save the file as UTF-8"},
		{"```yaml\n" + pool + "  cidr: 10.0.0.0/8\n```\n", "line 1 is a Markdown code fence; remove it"},
		{"// a pool\n{\"apiVersion\": \"projectcalico.org/v3\"}", "line 1 is not a YAML comment; comments begin with #"},
		{pool + "  cidr: 10.0.0.0/8\n\x1a", "line 6 has a control character (U+001A); remove it"},
		{"{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: a}, spec: {cidr: 10.0.0.0/8}}\n{apiVersion: v1}\n", "separate documents with a line ---"},
		{"{\"apiVersion\": \"projectcalico.org/v3\", \"kind\": \"IPPool\", \"metadata\": {\"name\": \"a\"}, \"spec\": {\"cidr\": \"10.0.0.0/8\"}} and more\n", "line 1"},
		{pool + "  cidr: 10.0.0.0/8\nx: &a " + strings.Repeat("b", 100000) + "\ny: [" + many + "]\n", "its aliases expand to more than 8 MiB"},
		{pool + "  cidr: 10.0.0.0/8\nx: &a [*a]\n", "line"},
		{"apiVersion: projectcalico.org/v3\nkind: BGPPeer\nmetadata: {name: a}\nspec: {peerIP: 10.0.0.1, asNumber: 65000.1}\n", `is the number 65000.1; must be a whole number from 0 to 4294967295, or in quotes, "65000.1"`},
	} {
		c := newClock()
		c.see("x.yaml", tc.in)
		c.pass(settleTime)
		if got := problems(c.build()); !strings.Contains(got, tc.want) || !strings.Contains(got, "x.yaml") {
			t.Errorf("%.300s\ngives\n%.2000s\nwant\n%s", tc.in, got, tc.want)
		}
	}
	for _, tc := range []struct{ in, want string }{
		{"\x00\x00\x00\x00\x00", "NUL bytes"},
		{"\xff\xfea\x00b", "ends in the middle of a character"},
	} {
		if s, err := text([]byte(tc.in)); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q is read as %q, %v; want %s", tc.in, s, err, tc.want)
		}
	}
}

// TestCalicosForms checks that the output of Calico's tools is accepted.
func TestCalicosForms(t *testing.T) {
	c := newClock()
	c.see("a.yaml", `apiVersion: projectcalico.org/v3
kind: NodeList
metadata: {resourceVersion: "77"}
items:
- apiVersion: projectcalico.org/v3
  kind: Node
  metadata:
    annotations: {projectcalico.org/kube-labels: '{"rack":"r1"}'}
    creationTimestamp: "2025-03-01T09:12:11Z"
    labels: {rack: r1}
    name: N1
    resourceVersion: "76"
    uid: 0f8e3a4e-6a3e-4b57-8b61-3d7a1a0c3a11
  spec:
    addresses: [{address: 10.0.0.1/24, type: CalicoNodeIP}, {address: 10.0.0.1, type: InternalIP}]
    bgp: {asNumber: "65000.1", ipv4Address: 10.0.0.1/24, ipv4IPIPTunnelAddr: 10.244.0.1, routeReflectorClusterID: 244.0.0.1}
    orchRefs: [{nodeName: n1, orchestrator: k8s}]
  status: {podCIDRs: [10.244.0.0/24]}
---
apiVersion: v1
kind: List
items:
- apiVersion: crd.projectcalico.org/v1
  kind: IPPool
  metadata:
    annotations: {projectcalico.org/metadata: '{"creationTimestamp":"2025-03-01T09:12:11Z"}'}
    name: default-ipv4-ippool
  spec: {cidr: 10.244.0.0/16, ipipMode: Never, vxlanMode: Never, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor}
spec: {node: N1, peerIP: 10.0.0.254, asNumber: "64512", localASNumber: "1.10"}
`)
	c.pass(settleTime)
	s := c.build()
	if len(s.Problems) > 0 || len(s.Nodes) != 1 || len(s.Pools) != 1 || len(s.Peers) != 1 {
		t.Fatalf("%+v\n%s", s, problems(s))
	}
	n, p := s.Nodes[0], s.Peers[0]
	if n.Name != "n1" || n.ASN != 65000<<16+1 || n.IPv4.String() != "10.0.0.1/24" || n.Labels["rack"] != "r1" ||
		n.RouteReflectorClusterID.String() != "244.0.0.1" || n.Tunnels[model.TunnelIPIP].Addr.String() != "10.244.0.1" {
		t.Errorf("the node is %+v", n)
	}
	if p.Node != "n1" || p.ASN != 64512 || p.LocalASN != 1<<16+10 {
		t.Errorf("the peer is %+v", p)
	}
}

// TestStoredPolicy checks that the name and labels that Calico stores in an annotation are restored.
func TestStoredPolicy(t *testing.T) {
	d := parse(rawDocument{`{"apiVersion": "crd.projectcalico.org/v1", "kind": "GlobalNetworkPolicy", "metadata": {"name": "default.allow-web",
	  "labels": {"projectcalico.org/tier": "default"}, "annotations": {"projectcalico.org/metadata": "{\"name\":\"allow-web\",\"labels\":{\"team\":\"a\"}}"}},
	  "spec": {"tier": "default", "selector": "all()"}}`, 1}, watch.Options{Policy: true}, false)
	if len(d.versions) != 1 || !d.versions[0].valid() || d.versions[0].key.Name != "allow-web" {
		t.Errorf("%+v", d)
	}
}

// TestNames checks that skipped files that look like manifests are reported with a remedy, and other files are not.
func TestNames(t *testing.T) {
	simulate(t, func(t *testing.T, r *running) {
		dir := t.TempDir()
		pool := func(name, cidr string) string { return poolManifest(name, cidr) }
		for name, text := range map[string]string{
			"a.yaml": pool("a", "10.1.0.0/16"), "B.YAML": pool("b", "10.2.0.0/16"), "c.json": pool("c", "10.3.0.0/16"), "a.json": pool("a", "10.9.0.0/16"),
			"d.yaml.txt": pool("d", "10.4.0.0/16"), "e.yaml.bak": pool("e", "10.5.0.0/16"), "README": "text", ".hidden": pool("h", "10.6.0.0/16"),
			"more/f.yaml": pool("f", "10.7.0.0/16"), "empty/README": "text", "ipam/blocks/.keep": "",
		} {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		r.start(dir)
		r.await("three pools", func(s *model.Snapshot) bool {
			return len(s.Pools) == 3 && s.Pools[0].CIDR.String() == "10.1.0.0/16"
		})
		got := problems(r.snapshot())
		for _, want := range []string{
			"d.yaml.txt: is not read, because its name does not end in .yaml, .yml or .json; rename it",
			"more: is not read: it is a subdirectory, with 1 manifests; move them to the parent directory",
			"a.json document 1: IPPool a: is not applied, because it is defined in a.yaml document 1 too",
		} {
			if !strings.Contains(got, want) {
				t.Errorf("problems are\n%s\nwant\n%s", got, want)
			}
		}
		if len(r.snapshot().Problems) != 3 {
			t.Errorf("problems are\n%s\nwant three", got)
		}
	})
}
