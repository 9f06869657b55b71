package file

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/causeway-net/causeway/test/sandbox"
)

// checkText returns the result of Check for one file, and its problems as lines.
func checkText(t *testing.T, content string) (Result, string) {
	t.Helper()
	r, err := read(t, "x.yaml", content)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, p := range r.Problems {
		fmt.Fprintf(&b, "%s %s\n", map[bool]string{true: "ignored", false: "error"}[p.Ignored], p)
	}
	return r, b.String()
}

func calicoObject(kind, name, spec string) string {
	return fmt.Sprintf("apiVersion: projectcalico.org/v3\nkind: %s\nmetadata: {name: %s}\nspec: %s\n", kind, name, spec)
}

func TestJSON(t *testing.T) {
	const pool = `{"apiVersion": "projectcalico.org\/v3", "kind": "IPPool", "metadata": {"name": "a", "annotations": {"a": "\ud83d\ude00"}},` +
		"\n" + `"spec": {"cidr": "10.81.0.0\/16", "blockSize": 25.0}}`
	for _, in := range []string{pool, "[" + pool + "]", "# a comment\n" + pool, "--- " + pool, `{"apiVersion": "v1", "kind": "List", "items": [` + pool + "]}"} {
		r, problems := checkText(t, in)
		if problems != "" || len(r.Accepted) != 1 {
			t.Errorf("%s\n%s", in, problems)
			continue
		}
		content := r.Content[r.Accepted[0].Key]
		if got := fmt.Sprint(content["metadata"], content["spec"]); got != "map[annotations:map[a:😀] name:a] map[blockSize:25 cidr:10.81.0.0/16]" {
			t.Errorf("%s\nis read as %s", in, got)
		}
	}
	if _, problems := checkText(t, "# a comment\n"+strings.Replace(pool, `"blockSize"`, `"cidr"`, 1)); !strings.Contains(problems, `line 3: key "cidr" already set`) {
		t.Errorf("a duplicate key: %s", problems)
	}
}

func TestStoredIPAMConfig(t *testing.T) {
	const config = "{apiVersion: crd.projectcalico.org/v1, kind: IPAMConfig, metadata: {name: default}, spec: {strictAffinity: true, autoAllocateBlocks: true, maxBlocksPerHost: 6}}"
	for _, in := range []string{config, "{apiVersion: crd.projectcalico.org/v1, kind: IPAMConfigList, items: [" + config + "]}"} {
		c := newClock()
		c.see("x.yaml", in)
		c.pass(settleTime)
		if s := c.build(); len(s.Problems) > 0 || !s.IPAM.StrictAffinity || s.IPAM.MaxBlocksPerHost != 6 {
			t.Errorf("%s\ngives %+v\n%s", in, s.IPAM, problems(s))
		}
	}
}

// TestRandomSeparatorsLoseNoDocument joins documents with random separators. Each object is read, or
// the file has an error. A file that the YAML parser reads completely has no error.
func TestRandomSeparatorsLoseNoDocument(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	pick := func(of ...string) string { return of[rnd.IntN(len(of))] }
	lineBreak := func() string { return pick("\n", "\n", "\u0085", "\u2028", "\u2029", "\n\u2028", "\u2029\n") }
	const objects = 3
	for range 1000 {
		var b strings.Builder
		for i := range objects {
			block := calicoObject("GlobalNetworkPolicy", fmt.Sprint("p", i), "{selector: all()}")
			flow := "{" + strings.ReplaceAll(strings.TrimSpace(block), "\n", ", ") + "}"
			b.WriteString(strings.TrimSuffix(pick(block, block, flow, "&a "+flow, eachLine("  ", block, ""), "# note"+lineBreak()+flow), "\n") + lineBreak())
			if i < objects-1 {
				b.WriteString(pick("---"+lineBreak(), "---"+lineBreak(), "--- # note"+lineBreak(), "..."+lineBreak()+"---\n", "%YAML 1.1\n---\n", "... ", ""))
			}
		}
		r, problems := checkText(t, b.String())
		if len(r.Accepted) != objects && !strings.Contains(problems, "error ") {
			t.Fatalf("%q: %d objects and no error", b.String(), len(r.Accepted))
		}
		dec, documents := yaml.NewDecoder(strings.NewReader(b.String())), 0
		err := dec.Decode(new(any))
		for ; err == nil; err = dec.Decode(new(any)) {
			documents++
		}
		if errors.Is(err, io.EOF) && documents == objects && problems != "" {
			t.Fatalf("%q is valid YAML: %s", b.String(), problems)
		}
	}
}

func TestAmbiguousNumbers(t *testing.T) {
	peer := func(asn string) string { return calicoObject("BGPPeer", "a", "{peerIP: 192.0.2.1, asNumber: "+asn+"}") }
	policy := func(spec string) string { return calicoObject("GlobalNetworkPolicy", "a", spec) }
	for _, tc := range []struct{ in, want string }{
		{peer("065001"), "BGPPeer a: .spec.asNumber: is 065001, which YAML reads as octal, 27137; write 65001 or 27137"},
		{peer("+0_65001"), "reads as octal, 27137"},
		{peer("065009"), "is 065009, and YAML parsers differ on numbers with a leading zero; write 65009"},
		{peer("2.0"), "is 2.0, which YAML reads as AS 2, and which is AS 131072 in dot notation"},
		{policy("{order: &p 0443, ingress: [{action: Deny, protocol: TCP, destination: {ports: [*p]}}]}"), ".spec.ingress[0].destination.ports[0]: is 0443"},
		{policy("{<<: {order: 010}}"), ".spec.order: is 010"},
		{strings.Replace(policy("{}"), "name: a", "name: a, labels: {010: b}", 1), ".metadata.labels.010: is 010"},
		{"apiVersion: v1\nkind: List\nitems:\n-\n" + eachLine("  ", peer("010"), ""), "item 1: BGPPeer a: .items[0].spec.asNumber: is 010"},
		{peer(`"065001"`), ""},
		{peer("65001") + "# not 065001\n", ""},
		{policy("{order: 100.0}"), ""},
		{policy("{order: 0}"), ""},
		{policy("{order: 1e+06}"), ""},
		{peer("0xfde9"), ""},
	} {
		r, problems := checkText(t, tc.in)
		if ok := tc.want == ""; !strings.Contains(problems, tc.want) || ok != (problems == "") || ok != (len(r.Accepted) == 1) {
			t.Errorf("%s\ngives %d objects and\n%s\nwant %s", tc.in, len(r.Accepted), problems, tc.want)
		}
	}
	// An agent reports the number and keeps the object, as earlier releases did.
	c := newClock()
	c.see("x.yaml", peer("065001"))
	c.pass(settleTime)
	if s := c.build(); len(s.Peers) != 1 || len(s.Problems) != 1 || !s.Problems[0].Ignored || !strings.Contains(problems(s), "octal") {
		t.Errorf("peers %v, problems %s", s.Peers, problems(s))
	}
}

func TestCRDLimits(t *testing.T) {
	r, problems := checkText(t, calicoObject("GlobalNetworkPolicy", "a", "{ingress: [{action: Allow, http: {methods: ["+strings.Repeat("GET, ", 21)+"]}}]}"))
	if len(r.Accepted) != 0 || !strings.Contains(problems, "x.yaml document 1: GlobalNetworkPolicy a: .spec.ingress[0].http.methods: has 21 items; the CRD allows at most 20") {
		t.Errorf("%d objects, %s", len(r.Accepted), problems)
	}
}

func TestOperatorKinds(t *testing.T) {
	operator := func(kind, spec string) string {
		return strings.Replace(calicoObject(kind, "default", spec), "projectcalico.org/v3", "operator.tigera.io/v1", 1)
	}
	installation := operator("Installation", "{registry: example.net/, calicoNetwork: {ipPools: [{cidr: 10.1.0.0/16}]}}")
	r, got := checkText(t, installation+"status: {mtu: 1480}\n---\n"+operator("APIServer", "{}")+"---\n"+operator("Whisker", "{}"))
	if strings.Contains(got, "error ") || len(r.Accepted) != 0 || len(r.Converted) != 1 || len(r.Converted[0].Objects) != 1 ||
		!strings.Contains(got, "APIServer default: is not needed") || !strings.Contains(got, "Installation default: .spec.registry: has no equivalent") {
		t.Errorf("%+v\n%s", r.Converted, got)
	}
	for in, want := range map[string]string{
		operator("Installation", "{calicoNetwork: {ippools: []}}"): `.spec.calicoNetwork.ippools: is not a field of Installation; did you mean "ipPools"?`,
		operator("Installation", "{calicoNetwork: {mtu: 01400}}"):  "reads as octal, 768",
		operator("Instalation", "{}"):                              `did you mean "Installation"?`, //nolint:misspell // a deliberate typo
	} {
		if r, got := checkText(t, in); len(r.Converted) != 0 || !strings.Contains(got, "error ") || !strings.Contains(got, want) {
			t.Errorf("%s\ngives %s", in, got)
		}
	}
	c := newClock()
	c.see("x.yaml", installation)
	c.pass(settleTime)
	if s := c.build(); len(s.Pools) != 0 || len(s.Problems) != 1 || s.Problems[0].Ignored {
		t.Errorf("in an agent's directory: pools %v, problems %s", s.Pools, problems(s))
	}
}

func TestProblemsAreTruncated(t *testing.T) {
	long := strings.Repeat("ä", 100_000)
	for name, in := range map[string]string{
		"value":          calicoObject("IPPool", "a", "{cidr: "+long+"}"),
		"name":           calicoObject("IPPool", long, "{cidr: 10.0.0.0/8}"),
		"kind":           calicoObject(long, "a", "{}"),
		"field":          calicoObject("FelixConfiguration", "default", `{? "`+strings.Repeat(`a\n`, 50_000)+`" : 1}`),
		"selector":       calicoObject("GlobalNetworkPolicy", "a", "{selector: "+long+"}"),
		"duplicate keys": strings.Repeat("a: 1\n", 2000),
		"list items":     calicoObject("GlobalNetworkSet", "a", "{nets: ["+strings.Repeat("x, ", 2000)+"]}"),
		"documents":      strings.Repeat("a: 1\n---\n", 2000),
	} {
		r, got := checkText(t, in)
		if len(r.Problems) == 0 || strings.Count(got, "\n") > maxPerObject+1 || len(got) > 20_000 || !strings.HasPrefix(got, "error ") {
			t.Errorf("%s: %d lines, %d bytes: %.300s", name, strings.Count(got, "\n"), len(got), got)
		}
	}
	var b strings.Builder
	for i := range maxPerFile + 7 {
		b.WriteString(poolManifest(fmt.Sprint("p", i), "x") + "---\n")
	}
	if r, got := checkText(t, b.String()); len(r.Accepted) != 0 || len(r.Problems) != maxPerFile+1 || !strings.HasSuffix(got, "x.yaml: has 7 more problems, which are not shown\n") {
		t.Errorf("%d objects, %d problems: %s", len(r.Accepted), len(r.Problems), got[len(got)-200:])
	}
}

func TestCalicoNodeWithBooleanLabel(t *testing.T) {
	c := newClock()
	c.see("x.yaml", calicoObject("Node", "n1, labels: {route-reflector: true}", "{bgp: {ipv4Address: 10.0.0.1/24}}"))
	c.pass(settleTime)
	if s := c.build(); len(s.Nodes) != 1 || s.Nodes[0].Labels["route-reflector"] != "true" {
		t.Errorf("nodes %v, problems %s", s.Nodes, problems(s))
	}
}

// TestC1Control reads a typographic quote that was converted from Latin-1 to UTF-8 twice.
func TestC1Control(t *testing.T) {
	if _, got := checkText(t, poolManifest("a", "10.1.0.0/16")+"# it\u00e2\u0080\u0099s a pool\n"); !strings.Contains(got, "line 7 has a control character (U+0080)") {
		t.Error(got)
	}
}
