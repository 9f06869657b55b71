package policies

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/calico/meaning"
)

// remedy is one that `causewayctl check` prints for a field whose meaning has changed.
type remedy struct {
	message       string   // a part of the printed remedy
	objects       []string // "KIND NAME FIELDS"; %s stands for before or after
	before, after string
	from, to      string // the places of a TCP connection to port 80
	v6            bool
	// allowed is the verdict of release 0.4.0 for before. Now only after has it.
	allowed bool
}

const (
	anyHost    = `HostEndpoint host spec: {node: n1, interfaceName: "*"}, labels: {host: n1}`
	eth0Host   = `HostEndpoint host spec: {node: n1, interfaceName: eth0}, labels: {host: n1}`
	outsideSet = `GlobalNetworkSet outside spec: {nets: [198.51.100.0/24]}`
)

var remedies = []remedy{
	{message: "add a rule with ipVersion: 6", from: "web", to: "x0", v6: true, allowed: true,
		objects: []string{`NetworkPolicy ns0/p spec: {egress: [{action: Allow, destination: {notNets: [10.0.0.0/8]}}%s]}`},
		after:   `, {action: Allow, ipVersion: 6}`},
	{message: "exclude addresses with notNets", from: "web", to: "r0",
		objects: []string{
			`NetworkSet ns0/pods spec: {nets: [10.1.0.0/16]}`, `NetworkSet ns0/closed spec: {nets: [10.1.1.1/32]}, labels: {closed: x}`,
			`NetworkPolicy ns0/p spec: {egress: [{action: Allow, destination: {selector: all(), notSelector: has(closed)%s}}]}`},
		after: `, notNets: [10.1.1.1/32]`},
	{message: `write "all() && (!has(a))"`, from: "web", to: "x0",
		objects: []string{outsideSet, `NetworkPolicy ns0/p spec: {egress: [{action: Allow, destination: {namespaceSelector: "%s"}}]}`},
		before:  `!has(a)`, after: `all() && (!has(a))`},
	{message: `write "has(projectcalico.org/name) && (all())"`, from: "web", to: "x0",
		objects: []string{outsideSet, `GlobalNetworkPolicy p spec: {egress: [{action: Allow, destination: {serviceAccounts: {selector: "%s"}}}]}`},
		before:  `all()`, after: `has(projectcalico.org/name) && (all())`},
	{message: `write "all() && (!has(b))"`, from: "x0", to: "eth0",
		objects: []string{eth0Host, `GlobalNetworkPolicy p spec: {namespaceSelector: "%s", ingress: [{action: Allow}]}`},
		before:  `!has(b)`, after: `all() && (!has(b))`},
	{message: `write "all() && (!has(c))"`, from: "x0", to: "eth0",
		objects: []string{eth0Host, `GlobalNetworkPolicy p spec: {serviceAccountSelector: "%s", ingress: [{action: Allow}]}`},
		before:  `!has(c)`, after: `all() && (!has(c))`},
	{message: "select the set by a label of its own", from: "x0", to: "web", allowed: true,
		objects: []string{
			`NetworkSet ns0/s spec: {nets: [198.51.100.0/24]}, labels: {pcsa.role: backup, role: backup}`,
			`NetworkPolicy ns0/p spec: {ingress: [{action: Allow, source: {%s}}]}`},
		before: `serviceAccounts: {selector: role == 'backup'}`, after: `selector: role == 'backup'`},
	{message: "set an order above 10000000", from: "x0", to: "web", allowed: true,
		objects: []string{
			`Tier a spec: {%s}`, `GlobalNetworkPolicy a.deny spec: {tier: a, ingress: [{action: Deny}]}`,
			`NetworkPolicy ns0/p spec: {ingress: [{action: Allow}]}`},
		after: `order: 10000001`},
	{message: "to keep one, set interfaceName", from: "x1", to: "eth1", allowed: true,
		objects: []string{`HostEndpoint host spec: {node: n1, expectedIPs: [10.40.0.11, 10.40.1.11]%s}`},
		after:   `, interfaceName: eth0`},
	{message: "to allow, list only projectcalico-default-allow", from: "x0", to: "eth0", allowed: true,
		objects: []string{`HostEndpoint host spec: {node: n1, interfaceName: eth0, profiles: [%sprojectcalico-default-allow]}`},
		before:  `missing, `},
	{message: "remove the label to prevent that", from: "x0", to: "eth0",
		objects: []string{`HostEndpoint host spec: {node: n1, interfaceName: eth0}, labels: {%s}`, `NetworkPolicy ns0/p spec: {ingress: [{action: Allow}]}`},
		before:  `projectcalico.org/namespace: ns0`},
	{message: "name the interfaces", from: "x0", to: "eth0",
		objects: []string{
			`HostEndpoint host spec: {node: n1, interfaceName: "%s", profiles: [projectcalico-default-allow]}, labels: {host: n1}`,
			`GlobalNetworkPolicy p spec: {selector: has(host), doNotTrack: true, applyOnForward: true, ingress: [{action: Deny}]}`},
		before: "*", after: "eth0"},
	{message: "use Pass to keep them", from: "x0", to: "eth0",
		objects: []string{eth0Host,
			`GlobalNetworkPolicy early spec: {selector: has(host), preDNAT: true, applyOnForward: true, ingress: [{action: %s}]}`,
			`GlobalNetworkPolicy late spec: {selector: has(host), ingress: [{action: Deny}]}`},
		before: "Allow", after: "Pass"},
	{message: "allow the pools' addresses", from: "web", to: "api", allowed: true,
		objects: []string{anyHost, `GlobalNetworkPolicy p spec: {selector: has(host), applyOnForward: true, types: [Ingress, Egress], %s}`},
		before:  `ingress: [{action: Allow, source: {nets: [10.40.0.0/16]}}], egress: [{action: Allow, destination: {nets: [10.40.0.0/16]}}]`,
		after:   `ingress: [{action: Allow, source: {nets: [10.40.0.0/16, 10.1.0.0/16]}}], egress: [{action: Allow, destination: {nets: [10.40.0.0/16, 10.1.0.0/16]}}]`},
}

// TestRemedies sends a connection through both backends, with and without each remedy.
func TestRemedies(t *testing.T) {
	backends := NewBackends(t)
	for _, r := range remedies {
		t.Run(r.message, func(t *testing.T) {
			before, after := r.cluster(t, r.before), r.cluster(t, r.after)
			var printed []string
			for _, o := range before.objects {
				printed = append(printed, fmt.Sprint(meaning.Changes(o)))
			}
			if !strings.Contains(fmt.Sprint(printed), r.message) {
				t.Errorf("check prints %v", printed)
			}
			for _, b := range backends {
				if r.passes(t, b, before) == r.allowed {
					t.Errorf("%s: the verdict has not changed", b.Name)
				}
				if r.passes(t, b, after) != r.allowed {
					t.Errorf("%s: the remedy does not restore allowed=%t", b.Name, r.allowed)
				}
			}
		})
	}
}

func (r remedy) cluster(t *testing.T, variant string) *Cluster {
	t.Helper()
	s := &Set{Objects: newRandom(0, streamLabels).workloads()}
	for _, o := range s.Objects {
		delete(o["metadata"].(fields), "labels")
	}
	for _, text := range r.objects {
		words := strings.SplitN(strings.ReplaceAll(text, "%s", variant), " ", 3)
		namespace, name, namespaced := strings.Cut(words[1], "/")
		if !namespaced {
			namespace, name = "", namespace
		}
		var parts struct{ Labels, Spec fields }
		if err := yaml.Unmarshal([]byte("{"+words[2]+"}"), &parts); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		s.Objects = append(s.Objects, object(calicoAPI, words[0], namespace, name, parts.Labels, parts.Spec))
	}
	c, err := Read(s.clone())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (r remedy) passes(t *testing.T, b *Backend, c *Cluster) bool {
	t.Helper()
	named := func(name string) place {
		return places[slices.IndexFunc(places, func(p place) bool { return p.name == name })]
	}
	p := Probe{state: opening, from: named(r.from), to: named(r.to)}
	p.Protocol, p.SrcPort, p.DstPort = unix.IPPROTO_TCP, 4000, 80
	p.Src, p.In = inFamily(p.from.addr, r.v6), p.from.link
	p.Dst, p.Out = inFamily(p.to.addr, r.v6), p.to.link
	b.Program(t, c)
	return b.lab.Send(t, []Probe{p})[0] == passed
}
