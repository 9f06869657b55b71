package file

import (
	"bytes"
	stdjson "encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"
	"sigs.k8s.io/yaml"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/spelling"
)

const apiV3 = v3.GroupName + "/v3"

// kinds are those that are read: their apiVersion and how to make one.
var kinds = map[string]struct {
	apiVersion string
	make       func() metav1.Object
}{
	watch.KindNode:            {"v1", func() metav1.Object { return &corev1.Node{} }},
	watch.KindSecret:          {"v1", func() metav1.Object { return &corev1.Secret{} }},
	watch.KindService:         {"v1", func() metav1.Object { return &corev1.Service{} }},
	watch.KindEndpointSlice:   {"discovery.k8s.io/v1", func() metav1.Object { return &discoveryv1.EndpointSlice{} }},
	v3.KindIPPool:             {apiV3, func() metav1.Object { return &v3.IPPool{} }},
	v3.KindBGPConfiguration:   {apiV3, func() metav1.Object { return &v3.BGPConfiguration{} }},
	v3.KindBGPPeer:            {apiV3, func() metav1.Object { return &v3.BGPPeer{} }},
	v3.KindBFDConfiguration:   {apiV3, func() metav1.Object { return &v3.BFDConfiguration{} }},
	v3.KindBGPFilter:          {apiV3, func() metav1.Object { return &v3.BGPFilter{} }},
	v3.KindFelixConfiguration: {apiV3, func() metav1.Object { return &v3.FelixConfiguration{} }},
	v3.KindIPAMConfiguration:  {apiV3, func() metav1.Object { return &v3.IPAMConfiguration{} }},
	v3.KindIPReservation:      {apiV3, func() metav1.Object { return &v3.IPReservation{} }},
	v3.KindIPAMBlock:          {apiV3, func() metav1.Object { return &v3.IPAMBlock{} }},
	watch.KindEgressGateway:   {egressapi.SchemeGroupVersion.String(), func() metav1.Object { return &egressapi.EgressGateway{} }},
	watch.KindEgressPolicy:    {apiV3, func() metav1.Object { return &v3.EgressGatewayPolicy{} }},
}

// The two API versions of ClusterNetworkPolicy have the same fields. All releases of the CRD serve v1alpha2.
const (
	apiClusterPolicy     = "policy.networking.k8s.io/v1alpha2"
	apiClusterPolicyBeta = "policy.networking.k8s.io/v1beta1"
)

// policyKinds are those that are read where policy is acted on, by the name that their objects
// have in problems: one of them is not the kind that manifests say.
var policyKinds = map[string]struct {
	apiVersion string
	make       func() metav1.Object
}{
	string(model.PolicyKubernetes):       {"networking.k8s.io/v1", func() metav1.Object { return &networkingv1.NetworkPolicy{} }},
	string(model.PolicyCluster):          {apiClusterPolicy, func() metav1.Object { return &cnpv1alpha2.ClusterNetworkPolicy{} }},
	string(model.PolicyNamespaced):       {apiV3, func() metav1.Object { return &v3.NetworkPolicy{} }},
	string(model.PolicyGlobal):           {apiV3, func() metav1.Object { return &v3.GlobalNetworkPolicy{} }},
	string(model.PolicyStagedKubernetes): {apiV3, func() metav1.Object { return &v3.StagedKubernetesNetworkPolicy{} }},
	string(model.PolicyStagedNamespaced): {apiV3, func() metav1.Object { return &v3.StagedNetworkPolicy{} }},
	string(model.PolicyStagedGlobal):     {apiV3, func() metav1.Object { return &v3.StagedGlobalNetworkPolicy{} }},
	v3.KindTier:                          {apiV3, func() metav1.Object { return &v3.Tier{} }},
	v3.KindNetworkSet:                    {apiV3, func() metav1.Object { return &v3.NetworkSet{} }},
	v3.KindGlobalNetworkSet:              {apiV3, func() metav1.Object { return &v3.GlobalNetworkSet{} }},
	v3.KindHostEndpoint:                  {apiV3, func() metav1.Object { return &v3.HostEndpoint{} }},
	v3.KindKubeControllersConfiguration:  {apiV3, func() metav1.Object { return &v3.KubeControllersConfiguration{} }},
}

// kindOf names what a manifest says: key is the kind as problems name it, and want its
// apiVersion. make is nil for a kind that is not read.
func kindOf(kind, apiVersion string, opt watch.Options) (key, want string, make func() metav1.Object) {
	if k, ok := kinds[kind]; ok {
		return kind, k.apiVersion, k.make
	}
	key = kind
	switch {
	case kind == watch.KindWireGuardKeys: // only agents write it, so messages do not list it
		return kind, keysAPIVersion, func() metav1.Object { return &watch.WireGuardKeys{} }
	case kind == watch.KindEgressPorts:
		return kind, keysAPIVersion, func() metav1.Object { return &watch.EgressPorts{} }
	case !opt.Policy || kind == string(model.PolicyKubernetes):
		return kind, "", nil
	case kind == v3.KindNetworkPolicy && strings.HasPrefix(apiVersion, networkingv1.GroupName+"/"):
		key = string(model.PolicyKubernetes)
	}
	k := policyKinds[key]
	return key, k.apiVersion, k.make
}

// kindNames are the kinds that are read, for messages.
func kindNames(opt watch.Options) []string {
	out := sortedKeys(kinds)
	if opt.Policy {
		for k := range policyKinds {
			if k != string(model.PolicyKubernetes) {
				out = append(out, k)
			}
		}
		slices.Sort(out)
	}
	return out
}

// unused are kinds of Calico's API that nothing acts on yet.
var unused = []string{
	"BlockAffinity", "ClusterInformation",
	"GlobalNetworkPolicy", "GlobalNetworkSet", "HostEndpoint", "IPAMHandle", "KubeControllersConfiguration",
	"NetworkPolicy", "NetworkSet", "Profile", "RemoteClusterConfiguration", "StagedGlobalNetworkPolicy",
	"StagedKubernetesNetworkPolicy", "StagedNetworkPolicy", "Tier", "WorkloadEndpoint",
}

// document is one YAML document of a file, parsed. It is immutable.
type document struct {
	versions []version
	// broken: it is not YAML, or it does not say what it is, so that it may be the
	// newest version of anything that the file held.
	broken   bool
	problems []model.Problem // of the document as a whole; without Object and Source
	// ambiguous is the result of ambiguousNumbers.
	ambiguous map[string][]model.Problem
	// skipped has the kind of each object of another program, with Options.Repository.
	skipped []string
}

// version is one object in a document.
type version struct {
	key  model.Object
	item string // " item 3" in a list, " item 3 item 1" in a list of lists
	// object is nil when the version could not be decoded.
	object   *watch.Object
	problems []model.Problem // why; without Object and Source
	// foreign: a kind that is not read; mistyped: one that is nearly the name of one
	// that is.
	foreign, mistyped bool
	// content and ambiguous are set with Options.KeepContent only.
	content   map[string]any
	stored    map[string]any // see Manifest.Stored
	ambiguous []model.Problem
}

func (v *version) valid() bool { return v.object != nil && v.object.Valid() }

// rawDocument is the text of one document and the number of its first line.
type rawDocument struct {
	text string
	line int
}

// split cuts a file into its documents (YAML 1.2, section 9.1.2: a line that begins with
// "---" or "..." is a mark wherever it stands). Those without content are left out. open
// tells that the last one is not closed by a mark: more of it may be to come.
func split(data string) (docs []rawDocument, open bool) {
	from, start := 0, 1 // where the document begins, and its line
	end := func(to int) bool {
		d := trimmed(withoutDirectives(data[from:to]), start)
		if !hasContent(d.text) {
			return false
		}
		docs = append(docs, splitJSON(d)...)
		return true
	}
	at, line := 0, 1 // only line feeds count, as in an editor
	for l := range yamlLines(data) {
		rest, isMark := mark(l, "---")
		if !isMark {
			rest, isMark = mark(l, "...")
		}
		if isMark {
			end(at)
			from, start = at+len(l)-len(strings.TrimLeft(rest, " \t")), line
		}
		at += len(l)
		if strings.HasSuffix(l, "\n") {
			line++
		}
	}
	return docs, end(len(data))
}

// trimmed is a text without the blank lines around it. The first line keeps its indentation, which the others may share.
func trimmed(text string, line int) rawDocument {
	for {
		text = strings.TrimLeft(text, unicodeBreaks)
		first, rest, more := strings.Cut(text, "\n")
		if !more || strings.TrimSpace(first) != "" {
			break
		}
		text, line = rest, line+1
	}
	text = strings.TrimRightFunc(text, unicode.IsSpace)
	if content := strings.TrimLeftFunc(text, unicode.IsSpace); content != "" && (content[0] == '{' || content[0] == '[' || text[0] >= utf8.RuneSelf) {
		text = content // brackets need no indentation, and other white space is none
	}
	return rawDocument{text, line}
}

// mark reports whether line is the mark, and what follows it on the line.
func mark(line, m string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(line, m)
	next, _ := utf8.DecodeRuneInString(rest)
	return rest, ok && (rest == "" || strings.ContainsRune(" \t\r\n"+unicodeBreaks, next))
}

// hasContent reports whether a text has more than comments and directives.
func hasContent(text string) bool {
	for l := range yamlLines(text) {
		if l = strings.TrimSpace(l); l != "" && l[0] != '#' && l[0] != '%' {
			return true
		}
	}
	return false
}

// parse reads one document. asJSON allows it to be taken as JSON, which is faster.
func parse(raw rawDocument, opt watch.Options, asJSON bool) *document {
	d := &document{}
	var content any
	if !asJSON || raw.text[0] != '{' || decode([]byte(raw.text), &content) != nil {
		var err error
		if text, isJSON := jsonText(raw.text); isJSON {
			content, err = decodeJSON(text, 1+strings.Count(raw.text[:len(raw.text)-len(text)], "\n"))
		} else if content, err = decodeYAML(raw.text); err == nil {
			d.ambiguous = ambiguousNumbers(raw.text)
		}
		if err != nil {
			d.broken = true
			d.problems = []model.Problem{{Message: syntaxMessage(raw, err)}}
			return d
		}
	}
	switch content := content.(type) {
	case map[string]any:
		d.read(content, "", "", typeMeta{}, opt)
	case []any:
		d.items(content, "", "", typeMeta{}, opt)
	default:
		d.broken = true
		d.problems = []model.Problem{{Message: "is not an object; a document must have apiVersion, kind and metadata"}}
	}
	if d.broken || slices.ContainsFunc(d.versions, func(v version) bool { return !v.valid() && !v.foreign || v.mistyped }) {
		if s := likelyCause(raw); s != "" {
			d.problems = append(d.problems, model.Problem{Message: s})
		}
	}
	return d
}

func decodeYAML(text string) (content any, err error) {
	if err := checkAliases(text); err != nil {
		return nil, err
	}
	data, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		return nil, err
	}
	if err := decode(data, &content); err != nil {
		return nil, err
	}
	return content, checkEnd(text)
}

func decode(data []byte, into *any) error {
	dec := stdjson.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	if err := dec.Decode(into); err != nil {
		return err
	}
	if dec.More() {
		return fmt.Errorf("more than one value")
	}
	return nil
}

var (
	lineNumber   = regexp.MustCompile(`line (\d+)`)
	secretOfText = regexp.MustCompile(`(?i)secret|password`)
)

// syntaxMessage makes an error of the YAML parser say the line of the file. The parser's
// words may quote what it read, and so are left out where that may be a Secret (I7).
func syntaxMessage(raw rawDocument, err error) string {
	s := strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "yaml: ")), " ")
	s = lineNumber.ReplaceAllStringFunc(s, func(m string) string {
		n, _ := strconv.Atoi(m[len("line "):])
		return "line " + strconv.Itoa(n+raw.line-1)
	})
	if !lineNumber.MatchString(s) { // the parser does not say it of the first line
		s = fmt.Sprintf("line %d: %s", raw.line, s)
	}
	if secretOfText.MatchString(raw.text) {
		s = "see " + lineNumber.FindString(s)
	}
	if cause := likelyCause(raw); cause != "" {
		s += "; " + cause
	}
	return "is not valid YAML: " + s
}

// read takes one object, or a list of them, from the document. The items of a typed list have
// the kind and apiVersion of listOf without saying so.
func (d *document) read(m map[string]any, prefix, item string, listOf typeMeta, opt watch.Options) {
	if m["apiVersion"] == apiClusterPolicyBeta {
		m["apiVersion"] = apiClusterPolicy
	}
	apiVersion, _ := m["apiVersion"].(string)
	kind, _ := m["kind"].(string)
	if listOf.kind != "" && kind == "" && apiVersion == "" {
		kind, apiVersion = listOf.kind, listOf.apiVersion
		m["kind"], m["apiVersion"] = kind, apiVersion
	}
	if elem, isList := strings.CutSuffix(kind, "List"); isList {
		_, want, make := kindOf(elem, apiVersion, opt)
		calicos := apiVersion == apiStored || isOperatorAPI(apiVersion) || apiVersion == apiV3 && elem == watch.KindNode
		if kind == "List" && apiVersion == "v1" || calicos || isMetalLBAPI(apiVersion) || make != nil && apiVersion == want {
			d.list(m, prefix, item, typeMeta{elem, apiVersion}, opt)
			return
		}
	}
	if opt.Repository && d.skip(m, opt) {
		return
	}
	var stored map[string]any
	if apiVersion == apiStored && kind != v3.KindIPAMBlock {
		if opt.KeepContent {
			stored = maps.Clone(m) // fromStored replaces nested maps
		}
		fromStored(m)
		kind, _ = m["kind"].(string)
		apiVersion = apiV3
	}
	if status, ok := m["status"].(map[string]any); ok && len(status) == 0 || m["status"] == nil {
		delete(m, "status") // which tools write for kinds that have none, too
	}
	normalize(kind, m)
	key, want, make := kindOf(kind, apiVersion, opt)
	v := version{key: model.Object{Kind: key}, item: item, stored: stored}
	meta, _ := m["metadata"].(map[string]any)
	v.key.Name, _ = meta["name"].(string)
	v.key.Namespace, _ = meta["namespace"].(string)
	fail := func(field, format string, args ...any) {
		v.problems = append(v.problems, model.Problem{Field: prefix + field, Message: fmt.Sprintf(format, args...)})
	}
	switch {
	case kind == "":
		d.broken = true
		fail(".kind", "is missing; must be one of %s", strings.Join(kindNames(opt), ", "))
	case isOperatorAPI(apiVersion):
		v.foreign, v.problems = true, []model.Problem{operatorProblem(kind, opt)}
	case isMetalLBAPI(apiVersion), isMetalLBConfigMap(m):
		v.foreign = true
		v.problems = metalLBProblems(kind, opt)
	case make == nil:
		v.foreign = true
		p, mistyped := foreign(prefix, apiVersion, kind, opt)
		v.problems, v.mistyped = []model.Problem{p}, mistyped
	case v.key.Name == "" && meta["name"] != nil && meta["name"] != "": // such as 0755, or no
		d.broken = true
		fail(".metadata.name", "is not a string; write it in quotes")
	case v.key.Name == "":
		d.broken = true
		fail(".metadata.name", "is missing; every object needs a name")
	case kind == watch.KindNode && apiVersion == apiV3:
		v.decodeCalicoNode(m, prefix, opt)
	case apiVersion != want:
		v.key = cleanKey(v.key, opt)
		fail(".apiVersion", "is %q; must be %q", apiVersion, want)
	default:
		v.key = cleanKey(v.key, opt)
		v.decode(m, prefix, make(), opt)
	}
	if opt.KeepContent {
		v.content, v.ambiguous = m, d.ambiguous[prefix]
	} else if v.valid() {
		for _, p := range d.ambiguous[prefix] {
			p.Object, p.Ignored = v.key, true
			v.object.Problems = append(v.object.Problems, p)
		}
	}
	d.versions = append(d.versions, v)
}

// cleanKey makes the key the one that watch.Check gives to the object.
func cleanKey(k model.Object, opt watch.Options) model.Object {
	switch {
	case k.Kind != watch.KindSecret:
		if !watch.Namespaced(k.Kind) {
			k.Namespace = ""
		}
	case k.Namespace == "" && opt.SecretNamespace == "":
		k.Namespace = watch.DefaultSecretNamespace
	case k.Namespace == "":
		k.Namespace = opt.SecretNamespace
	}
	return k
}

func foreign(prefix, apiVersion, kind string, opt watch.Options) (p model.Problem, mistyped bool) {
	p = model.Problem{Field: prefix + ".kind"}
	switch {
	case apiVersion == apiV3 && kind == v3.KindCalicoNodeStatus:
		p.Message, p.Ignored = "is CalicoNodeStatus, which works only in Kubernetes; causewayctl status, peers and routes show the same information", true
		return p, false
	case apiVersion == apiV3 && slices.Contains(unused, kind):
		p.Message, p.Ignored = "is "+kind+", which is not supported yet", true
		return p, false
	}
	if near := spelling.Nearest(kind, kindNames(opt)); near != "" {
		p.Message = fmt.Sprintf("is %q, which is not known; did you mean %q?", kind, near)
		return p, true
	}
	p.Message = fmt.Sprintf("is %q of %q, which is not read; must be one of %s", kind, apiVersion, strings.Join(kindNames(opt), ", "))
	return p, false
}

func (d *document) list(m map[string]any, prefix, item string, of typeMeta, opt watch.Options) {
	items, ok := m["items"].([]any)
	if !ok && m["items"] != nil || m["items"] == nil && !hasKey(m, "items") {
		d.broken = true
		d.problems = append(d.problems, model.Problem{Field: prefix + ".items", Message: "is not a list; must be a list of objects"})
		return
	}
	d.items(items, prefix+".items", item, of, opt)
}

func (d *document) items(items []any, prefix, item string, of typeMeta, opt watch.Options) {
	for i, it := range items {
		p := fmt.Sprintf("%s[%d]", prefix, i)
		if im, ok := it.(map[string]any); ok {
			d.read(im, p, fmt.Sprintf("%s item %d", item, i+1), of, opt)
		} else {
			d.broken = true
			d.problems = append(d.problems, model.Problem{Field: p, Message: "is not an object; must have apiVersion, kind and metadata"})
		}
	}
}

// typeMeta is what an object says it is.
type typeMeta struct{ kind, apiVersion string }

func hasKey(m map[string]any, k string) bool { _, ok := m[k]; return ok }

// decode turns m into obj, which is empty, and checks it.
func (v *version) decode(m map[string]any, prefix string, obj metav1.Object, opt watch.Options) {
	s := strict{kind: v.key.Kind, secret: v.key.Kind == watch.KindSecret}
	if v.key.Kind == watch.KindNode { // written by kubelets of any version
		s.tolerate = func(path string) bool { return strings.HasPrefix(path, ".status.") }
	}
	s.check("", m, reflect.TypeOf(obj))
	for _, e := range s.errs {
		v.problems = append(v.problems, model.Problem{Field: prefix + e.path, Message: e.message})
	}
	if len(s.errs) > 0 {
		return
	}
	data, err := stdjson.Marshal(m)
	if err == nil {
		err = json.Unmarshal(data, obj)
	}
	if err != nil {
		msg := err.Error()
		if s.secret {
			msg = "cannot be decoded"
		}
		v.problems = append(v.problems, model.Problem{Field: prefix, Message: msg})
		return
	}
	v.object = watch.Check(obj, opt)
}
