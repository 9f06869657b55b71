package analysis

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Suggestion has NetworkPolicies that allow the recorded flows of a namespace.
type Suggestion struct {
	Coverage
	Policies []NetworkPolicy `json:"policies"`
	// Omitted lists the recorded flows that get no rule, by reason.
	Omitted map[string][]string `json:"omitted"`
	// Broken flows have a rule, but the preview of the policies and a default-deny denies them. Opened flows are denied
	// now, and allowed in that preview.
	Broken []Finding `json:"broken"`
	Opened []Finding `json:"opened"`
}

// NetworkPolicy is a NetworkPolicy of Kubernetes or Calico, with the order and the style in which people write its fields.
type NetworkPolicy struct {
	APIVersion string            `json:"apiVersion" yaml:"apiVersion"`
	Kind       string            `json:"kind" yaml:"kind"`
	Metadata   map[string]string `json:"metadata" yaml:"metadata,flow"`
	Spec       any               `json:"spec" yaml:"spec"` // kubernetesSpec or domainSpec
}

type kubernetesSpec struct {
	Pods    *labelSelector `json:"podSelector" yaml:"podSelector,flow"`
	Types   []string       `json:"policyTypes" yaml:"policyTypes,flow"`
	Ingress []*rule        `json:"ingress,omitempty" yaml:"ingress,omitempty"`
	Egress  []*rule        `json:"egress,omitempty" yaml:"egress,omitempty"`
}

type rule struct {
	From  []peer     `json:"from,omitempty" yaml:"from,omitempty"`
	To    []peer     `json:"to,omitempty" yaml:"to,omitempty"`
	Ports []rulePort `json:"ports" yaml:"ports,flow"`
}

type rulePort struct {
	Port     uint16 `json:"port" yaml:"port"`
	Protocol string `json:"protocol" yaml:"protocol"`
}

var bothTypes = []string{"Ingress", "Egress"}

func newPolicy(namespace, name string, spec any) NetworkPolicy {
	return NetworkPolicy{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy", Metadata: map[string]string{"name": name, "namespace": namespace}, Spec: spec}
}

// YAML returns one document for each policy.
func YAML(policies ...NetworkPolicy) []byte {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	for _, p := range policies {
		_ = encoder.Encode(p) // the type always encodes
	}
	encoder.Close()
	return out.Bytes()
}

func canonical(v any) string {
	text, _ := json.Marshal(v) // the callers' types always encode
	return string(text)
}

func sortedValues[V any](m map[string]V) (out []V) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[key])
	}
	return out
}

// draft collects the rules of the workloads that have the same selector.
type draft struct {
	name            string
	pods            *labelSelector
	ingress, egress portPeers
	domains         map[flows.Port][]string
}

type portPeers map[flows.Port]*peers

type peers struct {
	pods           map[string]peer
	hosts, outside map[netip.Addr]bool
}

func (p portPeers) at(port flows.Port) *peers {
	if p[port] == nil {
		p[port] = &peers{map[string]peer{}, map[netip.Addr]bool{}, map[netip.Addr]bool{}}
	}
	return p[port]
}

func (p *peers) add(x peer) { p.pods[canonical(x)] = x }

func (p *peers) addHosts(addresses []netip.Addr) {
	for _, a := range addresses {
		p.hosts[a] = true
	}
}

type suggester struct {
	cluster     *Cluster
	present     *evaluator
	mode        DomainMode
	unread      bool // an outside address has no name because the answers were not read
	namespace   string
	dns         *Service
	nodes       []netip.Addr
	pods        map[string][]*flows.Identity // recorded and running, by namespace
	selectorsOf map[name][]*labelSelector
	volatile    map[*flows.Identity][]string // see regrouping
	probes      map[name][]uint16            // of the workloads with a running pod whose probes are known
	refused     map[refusal]map[netip.Addr]bool
	drafts      map[string]*draft // by selector
	out         *Suggestion
}

// Suggest returns a NetworkPolicy for each workload of a namespace that has recorded flows, and a second one for its
// DNS names.
func Suggest(report *flows.Report, c *Cluster, namespace string, mode DomainMode) (*Suggestion, error) {
	in := c.convert(c.Objects)
	var nodes []string
	for _, n := range inputsOf[model.PolicyNode](in) {
		nodes = append(nodes, n.Name)
	}
	report, c, volatile := regroup(report, c, nodes)
	present, err := newEvaluator(report, c, in)
	if err != nil {
		return nil, err
	}
	s := newSuggester(report, c, in, namespace)
	s.present, s.mode, s.volatile = present, mode, volatile
	edges := s.findEdges(report.Records)
	if len(edges) == 0 {
		return nil, fmt.Errorf("namespace %s: %w", namespace, ErrNoRecords)
	}
	omitted := map[string]bool{} // true if the flow was answered
	for e, v := range edges {
		if v.omitted != "" {
			text := flowText(e.from.identity(), e.to.identity(), e.port)
			s.out.Omitted[v.omitted], omitted[text] = append(s.out.Omitted[v.omitted], text), omitted[text] || v.answered
			for _, dest := range v.recordedAs {
				text := flowText(e.from.identity(), dest, e.port)
				omitted[text] = omitted[text] || v.answered
			}
			if v.egress {
				s.refuse(refusal{e.from.name.name, true, e.port}, e.to, v.omitted == deniedLast)
			}
			if v.ingress {
				s.refuse(refusal{e.to.name.name, false, e.port}, e.from, v.omitted == deniedLast)
			}
			continue
		}
		if v.egress {
			s.allow(e.from.name, e.to, e.port, true, v.more)
		}
		if v.ingress {
			s.allow(e.to.name, e.from, e.port, false, v.more)
		}
	}
	for reason, texts := range s.out.Omitted {
		s.out.Omitted[reason] = slices.Compact(slices.Sorted(slices.Values(texts)))
	}
	s.finish()
	err = s.check(report, omitted)
	s.out.Warnings = append([]string{}, slices.Compact(slices.Sorted(slices.Values(s.out.Warnings)))...)
	return s.out, err
}

func flowText(source, dest *flows.Identity, port flows.Port) string {
	return fmt.Sprintf("%s > %s %s", source.Title(), dest.Title(), port)
}

func newSuggester(report *flows.Report, c *Cluster, in *inputs, namespace string) *suggester {
	s := &suggester{
		cluster: c, namespace: namespace, dns: findDNS(in.services, report.Records), pods: map[string][]*flows.Identity{},
		selectorsOf: map[name][]*labelSelector{}, drafts: map[string]*draft{},
		probes: map[name][]uint16{}, refused: map[refusal]map[netip.Addr]bool{},
		out: &Suggestion{Coverage: newCoverage(report, c, in), Policies: []NetworkPolicy{}, Omitted: map[string][]string{}},
	}
	for _, n := range inputsOf[model.PolicyNode](in) {
		s.nodes = append(s.nodes, n.Addresses...)
	}
	all, distinct := map[*flows.Identity]bool{}, map[string]*flows.Identity{}
	for i := range c.Pods {
		p := &c.Pods[i]
		all[&p.Identity] = true
		if p.Probes != nil {
			s.probes[nameOf(&p.Identity)] = p.Probes
		}
	}
	for i := range report.Records {
		all[report.Records[i].Source.Identity], all[report.Records[i].Dest.Identity] = true, true
	}
	for id := range all {
		if id.Type == flows.Workload {
			distinct[canonical(id)] = id
		}
	}
	for _, id := range sortedValues(distinct) {
		s.pods[id.Namespace] = append(s.pods[id.Namespace], id)
	}
	return s
}

// allow adds a peer and a port to the policies of a workload.
func (s *suggester) allow(workload name, other party, port flows.Port, egress, more bool) {
	ports, dns := []flows.Port{port}, slices.Contains(dnsPorts, port)
	if dns {
		ports = dnsPorts // a truncated answer is repeated over TCP
	}
	for _, pods := range s.selectors(workload) {
		d := cmp.Or(s.drafts[canonical(pods)], &draft{workload.name, pods, portPeers{}, portPeers{}, map[flows.Port][]string{}})
		s.drafts[canonical(pods)], d.name = d, min(d.name, workload.name)
		if other.kind == domainKind {
			d.domains[port] = append(d.domains[port], string(other.domains))
			continue
		}
		direction := d.ingress
		if egress {
			direction = d.egress
		}
		for _, p := range ports {
			switch to := direction.at(p); {
			case other.kind != flows.Workload:
				hosts := s.hostAddresses(other, port, egress)
				if to.addHosts(hosts); len(hosts) == 0 {
					to.outside[other.addr] = to.outside[other.addr] || more
				}
			case dns && egress && s.isDNS(other.name): // finish adds it
			case dns && !egress && s.isDNS(workload):
				to.add(peer{Namespaces: &labelSelector{}})
			default:
				for _, selector := range s.selectors(other.name) {
					to.add(s.podPeer(other.namespace, selector))
				}
			}
		}
	}
}

func (s *suggester) allowDNS(d *draft) {
	for _, port := range dnsPorts {
		if len(s.cluster.NodeLocalDNS) > 0 {
			d.egress.at(port).addHosts(s.cluster.NodeLocalDNS)
		}
		if len(d.egress)+len(d.domains) == 0 {
			continue
		}
		if len(s.dns.Selector) == 0 {
			if len(s.cluster.NodeLocalDNS) == 0 && len(s.cluster.Services) > 0 {
				s.out.warn("no DNS Service was found, so the policies allow only the recorded DNS queries")
			}
			continue
		}
		// Policy sees the servers' own port, which is 5353 in OpenShift.
		if p := s.dns.dnsPort(); p != nil {
			for _, server := range s.pods[s.dns.ID.Namespace] {
				if s.dns.selects(server) {
					port.Number = cmp.Or(targetPort(p, server).Number, port.Number)
				}
			}
		}
		d.egress.at(port).add(s.podPeer(s.dns.ID.Namespace, &labelSelector{Labels: s.dns.Selector}))
	}
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// finish converts the drafts to policies. Every client gets DNS, because its last query may precede the period.
func (s *suggester) finish() {
	byName := map[string]NetworkPolicy{}
	for _, d := range sortedValues(s.drafts) {
		s.allowDNS(d)
		base := strings.Trim(notInName.ReplaceAllString(strings.ToLower(fmt.Sprintf("%.200s-recorded", d.name)), "-"), "-")
		name := base
		for n := 2; byName[name].Kind != ""; n++ {
			name = fmt.Sprint(base, "-", n)
		}
		spec := kubernetesSpec{d.pods, bothTypes, s.rules(name+" ingress", d.ingress, refusal{workload: d.name}), s.rules(name+" egress", d.egress, refusal{workload: d.name, egress: true})}
		for _, r := range spec.Egress {
			r.From, r.To = nil, r.From
		}
		if byName[name] = newPolicy(s.namespace, name, spec); len(d.domains) > 0 {
			byName[name+"-domains"] = s.domainPolicy(name+"-domains", d)
		}
	}
	s.out.Policies = append(s.out.Policies, sortedValues(byName)...)
}

func comparePorts(a, b flows.Port) int {
	return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Protocol, b.Protocol))
}

// rules returns one ingress rule for all ports that have the same peers.
func (s *suggester) rules(title string, of portPeers, refused refusal) (out []*rule) {
	byPeers := map[string]*rule{}
	for _, port := range slices.SortedFunc(maps.Keys(of), comparePorts) {
		blocks, widened := outsideBlocks(of[port].outside)
		refused.port = port
		for i := range widened {
			s.narrow(title, &widened[i], refused)
		}
		all := sortedValues(of[port].pods)
		for _, b := range slices.Concat(exactBlocks(of[port].hosts), blocks, widened) {
			all = append(all, peer{Block: &b})
		}
		key := canonical(all)
		if byPeers[key] == nil {
			byPeers[key] = &rule{From: all}
			out = append(out, byPeers[key])
		}
		byPeers[key].Ports = append(byPeers[key].Ports, rulePort{port.Number, strings.ToUpper(port.ProtocolName())})
	}
	return out
}

// check previews the text of the policies, with a default-deny.
func (s *suggester) check(report *flows.Report, omitted map[string]bool) error {
	text := YAML(append(slices.Clip(s.out.Policies), newPolicy(s.namespace, "default-deny-of-the-check", kubernetesSpec{Pods: &labelSelector{}, Types: bothTypes}))...)
	manifests, err := file.ParseManifests("suggestion", text, s.namespace, s.cluster.Options())
	if err != nil {
		return err
	}
	outcome, err := Preview(report, s.cluster, Change{Apply: manifests})
	if err != nil {
		return err
	}
	s.out.Opened, s.out.Warnings = outcome.Allowed, append(s.out.Warnings, outcome.Warnings...)
	var cut, others []string
	s.out.Broken = []Finding{}
	for _, f := range outcome.Broken() {
		text := flowText(f.Source.Identity, f.Dest.Identity, f.Port)
		if answered, ok := omitted[text]; answered {
			cut = append(cut, text)
		} else if !ok && nameOf(f.Dest.Identity) != nodeLocalDNS { // only workloads without a policy lack DNS
			s.out.Broken = append(s.out.Broken, f)
		}
	}
	if len(cut) > 0 {
		s.out.warn("flows that work now get no rule, and will be denied: %s", list(cut))
	}
	for _, m := range s.cluster.Objects {
		kind := model.PolicyKind(m.Key.Kind)
		replaced := slices.ContainsFunc(manifests, func(o file.Manifest) bool { return o.Key == m.Key })
		if m.Key.Namespace == s.namespace && (kind == model.PolicyKubernetes || kind == model.PolicyNamespaced) && !replaced {
			others = append(others, m.Key.Name)
		}
	}
	if len(others) > 0 {
		s.out.warn("the namespace's other policies still apply, and may allow more: %s", list(others))
	}
	return nil
}
