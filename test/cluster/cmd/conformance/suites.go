package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// suite is one list of upstream's specs and what is known about it.
type suite struct {
	name  string // for -suites, and the section of the record
	about string // a paragraph for the record
	focus string // -ginkgo.focus; empty for a suite that is no Ginkgo suite
	// left says which of the specs in focus cannot run here, and why.
	left []reason
	// short has a part of the name of each spec of -short. A name of a Go test selects all its subtests.
	short []string
	// atOnce is how many specs run at a time unless -at-once says another number. A spec of
	// policy mostly waits for packets that must not arrive; one of services keeps the
	// processors busy, and some measure time.
	atOnce int
	// shortAtOnce replaces atOnce with -short, whose specs measure no time.
	shortAtOnce int
	dns         bool // needs CoreDNS
	// crds are the CRDs that it needs: a Go module, and the path in it.
	crds [2]string
}

// reason tells why the specs whose name matches did not run.
type reason struct {
	specs *regexp.Regexp
	why   string
}

var suites = []suite{
	{
		name:        "network",
		about:       "The network conformance specs of Kubernetes: Services, DNS, endpoints, and traffic between pods and nodes, without policies.",
		focus:       `\[sig-network\].*\[Conformance\]`,
		atOnce:      1,
		shortAtOnce: 2,
		dns:         true,
		short: []string{
			`Granular Checks: Pods should function for intra-pod communication: http`,
			`Granular Checks: Pods should function for node-pod communication: udp`,
			`should be able to create a functioning NodePort service`,
			`should serve multiport endpoints from pods`,
			`should provide DNS for the cluster`,
			`no conflict between pods with same hostPort but different hostIP and protocol`,
		},
	},
	{
		name:        "netpol",
		about:       "The NetworkPolicy specs of Kubernetes. They probe all pairs of their pods through Services.",
		focus:       `\[sig-network\] Netpol`,
		atOnce:      4,
		shortAtOnce: 4,
		short: []string{
			`should enforce policy based on Multiple PodSelectors and NamespaceSelectors`,
			`using UDP should enforce policy based on Ports`,
			`should allow egress access on one named port`,
			`should enforce except clause while egress access to server in CIDR block`,
		},
	},
	{
		name: "clusternetpol",
		about: "The ClusterNetworkPolicy suite of sigs.k8s.io/network-policy-api, standard and experimental channel. A denied\n" +
			"connection must time out: a refused one counts as a failure.",
		crds:  [2]string{"sigs.k8s.io/network-policy-api", "config/crd/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml"},
		short: []string{`CNPAdminTierIntegration`, `CNPAdminTierPriorityField`, `CNPAdminTierIngressNamedPort`, `CNPAdminTierEgressNodePeers`},
	},
}

// chosen are the suites of a list of names, in the order of suites.
func chosen(names string) ([]suite, error) {
	want := strings.Split(names, ",")
	var out []suite
	for _, s := range suites {
		if slices.Contains(want, s.name) {
			out = append(out, s)
		}
	}
	if len(out) != len(want) {
		var known []string
		for _, s := range suites {
			known = append(known, s.name)
		}
		return nil, fmt.Errorf("-suites %s: use names, each once, of %s", names, strings.Join(known, ", "))
	}
	return out, nil
}

// whyLeft is the reason why a spec does not run, empty when it does.
func (s *suite) whyLeft(spec string) string {
	for _, r := range s.left {
		if r.specs.MatchString(spec) {
			return r.why
		}
	}
	return ""
}

// inShort reports whether -short includes a spec.
func (s *suite) inShort(spec string) bool {
	return slices.ContainsFunc(s.short, func(part string) bool { return strings.Contains(spec, part) })
}

// checkShort returns an error for each entry of short that matches none of the specs that ran.
func (s *suite) checkShort(specs []spec) error {
	var errs []error
	for _, part := range s.short {
		ran := func(sp spec) bool { return sp.outcome != notRun && strings.Contains(sp.name, part) }
		if !slices.ContainsFunc(specs, ran) {
			errs = append(errs, fmt.Errorf("-short: no spec with %q has run", part))
		}
	}
	return errors.Join(errs...)
}

// combination is what the specs run against: a row of the record.
type combination struct {
	policy    string // the packet filter of policy: "iptables" or "nftables"
	proxy     string // mode of kube-proxy: "iptables" or "nftables"
	wireGuard bool   // in required mode
	ebpf      bool   // the path of the flow offload
}

func (c combination) String() string {
	text := "policy " + c.policy + ", kube-proxy " + c.proxy
	if c.wireGuard {
		text += ", WireGuard required"
	}
	if c.ebpf {
		text += ", eBPF offload"
	}
	return text
}

// combinations are all pairs of two lists of packet filters.
func combinations(policies, proxies string) ([]combination, error) {
	for flag, list := range map[string]string{"-policy": policies, "-proxy-mode": proxies} {
		for _, v := range strings.Split(list, ",") {
			if v != "iptables" && v != "nftables" {
				return nil, fmt.Errorf("%s %q: use iptables, nftables or both with a comma between", flag, list)
			}
		}
	}
	var out []combination
	for _, policy := range strings.Split(policies, ",") {
		for _, proxy := range strings.Split(proxies, ",") {
			if c := (combination{policy: policy, proxy: proxy}); !slices.Contains(out, c) {
				out = append(out, c)
			}
		}
	}
	return out, nil
}
