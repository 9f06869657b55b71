package flowscmd

import (
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// filter has the values of the flags. An empty list matches everything.
type filter struct {
	namespaces, domains          []string
	from, to, services, policies []target
	selectors                    []labels.Selector
	ports                        []uint16
	protocols                    []uint8
	denied                       []bool
}

func (f *filter) flags(set *pflag.FlagSet) {
	set.FuncP("namespace", "n", "`namespace` of either end", list(&f.namespaces, parseNamespace))
	set.Func("from", "`source`: NAMESPACE/, [NAMESPACE/]NAME of a workload, pod, node or network set, public, private, an address or a CIDR", list(&f.from, parseTarget))
	set.Func("to", "`destination`, like --from, or a DNS name", list(&f.to, parseTarget))
	set.Func("domain", "DNS `name` of an outside destination or of its CNAME targets, or a wildcard such as *.example.org", list(&f.domains, domain.Parse))
	set.FuncP("selector", "l", "`labels` of either end, as in kubectl", func(text string) error {
		s, err := labels.Parse(text)
		f.selectors = append(f.selectors, s)
		return err
	})
	set.Func("port", "destination `port`", list(&f.ports, parsePort))
	set.Func("protocol", "`protocol`: tcp, udp, sctp, udplite, icmp, icmpv6 or a number", list(&f.protocols, parseProtocol))
	set.Func("service", "`Service`: [NAMESPACE/]NAME or its address", list(&f.services, parseTarget))
	set.Func("verdict", "`verdict`: allowed or denied", list(&f.denied, parseVerdict))
	set.Func("policy", "deciding `policy`: [NAMESPACE/]NAME", list(&f.policies, parseName))
}

// list returns the setter of a flag that can be repeated, and that takes values with commas between them.
func list[T any](to *[]T, parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		for item := range strings.SplitSeq(text, ",") {
			value, err := parse(strings.ToLower(item))
			if err != nil {
				return err
			}
			*to = append(*to, value)
		}
		return nil
	}
}

func parseNamespace(text string) (string, error) {
	if validation.IsDNS1123Label(text) != nil {
		return "", errors.New("must be the name of a namespace")
	}
	return text, nil
}

func parsePort(text string) (uint16, error) {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 {
		return 0, errors.New("must be a number from 1 to 65535")
	}
	return uint16(n), nil
}

func parseProtocol(text string) (uint8, error) {
	for n := range 256 {
		if text == strconv.Itoa(n) || strings.Replace(text, "pv6", "p6", 1) == (flows.Port{Protocol: uint8(n)}).ProtocolName() {
			return uint8(n), nil
		}
	}
	return 0, errors.New("must be tcp, udp, sctp, udplite, icmp, icmpv6 or a number up to 255")
}

func parseVerdict(text string) (denied bool, err error) {
	if !slices.Contains([]string{"allowed", "allow", "denied", "deny"}, text) {
		return false, errors.New("must be allowed or denied")
	}
	return text[0] == 'd', nil
}

// target is a network, or a name whose empty parts match everything.
type target struct {
	net             netip.Prefix
	namespace, name string
}

var (
	addressLike = regexp.MustCompile(`:|^\d+\.[\d./]*$`)
	nameSyntax  = regexp.MustCompile(`^(?:([\w-]+)/)?([\w.-]*)$`)
	// podSuffix is the part of a generated pod name after the workload's name; see flows.WorkloadName.
	podSuffix = regexp.MustCompile(`^(-\d+)*(-[bcdfghjklmnpqrstvwxz2456789]{5,10})?-[bcdfghjklmnpqrstvwxz2456789]{5}$`)
)

func parseTarget(text string) (target, error) {
	if !addressLike.MatchString(text) {
		return parseName(text)
	}
	net, err := query.ParseNet(text)
	if err != nil {
		return target{}, errors.New("must be a name, an address or a CIDR, without a port")
	}
	return target{net: net}, nil
}

func parseName(text string) (target, error) {
	m := nameSyntax.FindStringSubmatch(text)
	if m == nil || text == "" {
		return target{}, errors.New("must be NAME, NAMESPACE/NAME or NAMESPACE/")
	}
	return target{namespace: m[1], name: m[2]}, nil
}

func (t target) isNet() bool { return t.net.IsValid() }

func (t target) names(namespace, name string) bool {
	return !t.isNet() && (t.namespace == "" || t.namespace == namespace) && (t.name == "" || t.name == name)
}

// selects reports whether t matches an end. A network has already selected the rows.
func (t target) selects(e flows.End) bool {
	network := flows.Identity{Type: e.Type, Name: e.Name}
	if t.isNet() || t.names(e.Namespace, e.Name) || t.namespace == "" && (t.name == e.Namespace || t.name+" network" == network.Title() || slices.Contains(e.Domains, t.name)) {
		return true
	}
	if _, owner, ok := strings.Cut(e.Owner, "/"); ok && t.names(e.Namespace, owner) {
		return true
	}
	suffix, ok := strings.CutPrefix(t.name, e.Name)
	if !ok || e.Type != flows.Workload || !t.names(e.Namespace, t.name) {
		return false
	}
	isJob := flows.WorkloadName("", e.Labels) != "" // then the result does not depend on the pod's name
	return podSuffix.MatchString(suffix) || !isJob && flows.WorkloadName(t.name, e.Labels) == e.Name
}

func anyOf[T any](values []T, match func(T) bool) bool {
	return len(values) == 0 || slices.ContainsFunc(values, match)
}

// narrow adds the filters that apply before the join, so that the counters are those of the selected addresses.
func (f *filter) narrow(r *query.Request) error {
	if len(f.namespaces) == 1 {
		r.Namespace = f.namespaces[0]
	}
	for _, targets := range [][]target{f.from, f.to} {
		if slices.ContainsFunc(targets, func(t target) bool { return t.isNet() != targets[0].isNet() }) {
			return errors.New("--from and --to each take either names or addresses")
		}
	}
	within := func(targets []target, a netip.Addr) bool {
		return anyOf(targets, func(t target) bool { return !t.isNet() || t.net.Contains(a) })
	}
	r.Keep = func(row *flows.Row) bool {
		return within(f.from, row.Source) && within(f.to, row.Dest) &&
			anyOf(f.ports, func(n uint16) bool { return n == row.Port.Number && !row.Port.ICMP() }) &&
			anyOf(f.protocols, func(n uint8) bool { return n == row.Port.Protocol })
	}
	return nil
}

// matchesEnds applies the filters on which the records of both ends' nodes agree.
func (f *filter) matchesEnds(source, dest flows.End) bool {
	labelled := func(s labels.Selector, e flows.End) bool {
		return e.Type != flows.Network && e.Type != flows.UnknownPod && s.Matches(labels.Set(e.Labels))
	}
	return anyOf(f.namespaces, func(ns string) bool { return source.Namespace == ns || dest.Namespace == ns }) &&
		anyOf(f.from, func(t target) bool { return t.selects(source) }) &&
		anyOf(f.to, func(t target) bool { return t.selects(dest) }) &&
		anyOf(f.selectors, func(s labels.Selector) bool { return labelled(s, source) || labelled(s, dest) })
}

// keepDomains applies --domain. A recorded wildcard matches the names for which it may stand.
func (f *filter) keepDomains(records []flows.Record) []flows.Record {
	if len(f.domains) == 0 {
		return records
	}
	patterns, names := domain.NewSet(f.domains...), domain.Join(f.domains...)
	return slices.DeleteFunc(records, func(r flows.Record) bool {
		matches := patterns.Match(r.DNS.Names()) != "" || r.DNS.More && domain.NewSet(r.Dest.Domains...).Match(names) != ""
		return len(r.Dest.Domains) == 0 || !matches
	})
}

// matchesOutcome applies the other filters. They follow flows.Merge: only the source's node knows the Service, and it
// allows connections that the destination's node denies.
func (f *filter) matchesOutcome(denied bool, decisions []flows.Decision, services ...flows.Service) bool {
	return anyOf(f.denied, func(want bool) bool { return want == denied }) &&
		anyOf(f.policies, func(t target) bool {
			return slices.ContainsFunc(decisions, func(d flows.Decision) bool { return t.names(d.Policy.Namespace, d.Policy.Name) })
		}) &&
		anyOf(f.services, func(t target) bool {
			return slices.ContainsFunc(services, func(s flows.Service) bool { return t.names(s.Namespace, s.Name) || t.net.Contains(s.Address.Addr()) })
		})
}
