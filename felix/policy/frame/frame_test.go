package frame

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

var marks, _ = policy.NewMarks(policy.DefaultMarkMask)

// path returns a Path with one tier for each list of policy names. Each tier ends with a deny.
func path(byDefault policy.Action, tiers ...[]string) policy.Path {
	p := policy.Path{Default: byDefault}
	for _, names := range tiers {
		t := policy.Tier{Name: names[0], End: policy.Deny}
		for _, name := range names {
			t.Chains = append(t.Chains, policy.ChainID{Policy: model.PolicyID{Name: name}})
		}
		p.Tiers = append(p.Tiers, t)
	}
	return p
}

func workload(iface string, ingress, egress policy.Path) policy.Endpoint {
	return policy.Endpoint{ID: model.PolicyEndpointID{Kind: model.EndpointWorkload, Name: iface}, Interface: iface, Ingress: ingress, Egress: egress}
}

func host(iface string, change func(*policy.Endpoint)) policy.Endpoint {
	ep := policy.Endpoint{ID: model.PolicyEndpointID{Kind: model.EndpointHost, Name: iface}, Interface: iface,
		Ingress: policy.Path{Default: policy.Allow}, Egress: policy.Path{Default: policy.Allow}}
	change(&ep)
	return ep
}

// TestOrder simulates packets through the frame. Each case checks one exemption or one ordering between chains.
func TestOrder(t *testing.T) {
	const tcp, udp, icmp6, ipip = model.ProtocolTCP, model.ProtocolUDP, model.ProtocolICMPv6, 4
	allow, deny := policy.Path{Default: policy.Allow}, path(policy.Deny, []string{"deny"})
	open := workload("cali1", allow, allow)
	isolated := workload("cali2", deny, deny)
	closed := host("eth0", func(e *policy.Endpoint) { e.Ingress, e.Egress = deny, deny })
	every := host("*", func(e *policy.Endpoint) { e.Ingress, e.Egress = deny, deny })
	forward := host("eth0", func(e *policy.Endpoint) { e.ForwardIngress, e.ForwardEgress = deny, deny })
	untracked := host("eth0", func(e *policy.Endpoint) { e.UntrackedIngress, e.UntrackedEgress = deny, deny })
	trusted := host("eth0", func(e *policy.Endpoint) {
		e.Ingress, e.Egress, e.ForwardIngress = deny, deny, deny
		e.UntrackedIngress, e.UntrackedEgress = path(0, []string{"allow"}), path(0, []string{"allow"})
	})
	undecided := host("eth0", func(e *policy.Endpoint) { e.Ingress, e.UntrackedIngress = deny, path(0, []string{"none"}) })
	undecided.UntrackedIngress.Tiers[0].End = policy.Pass
	preDNAT := host("eth0", func(e *policy.Endpoint) { e.PreDNAT = deny })
	admitting := host("eth0", func(e *policy.Endpoint) {
		e.PreDNAT, e.Ingress, e.ForwardIngress = path(0, []string{"allow"}), deny, deny
	})
	admittingAll := host("*", func(e *policy.Endpoint) { e.PreDNAT = path(0, []string{"allow"}) })
	guardingAll := host("*", func(e *policy.Endpoint) { e.PreDNAT = deny })
	trustedFirst := host("eth0", func(e *policy.Endpoint) { e.UntrackedIngress, e.PreDNAT = path(0, []string{"allow"}), deny })
	for _, c := range []struct {
		name   string
		ep     []policy.Endpoint
		p      packet
		passes bool
	}{
		{"egress of a workload without policy", []policy.Endpoint{open}, packet{in: "cali1", out: "eth0", state: New}, true},
		{"ingress of a workload without policy", []policy.Endpoint{open}, packet{in: "eth0", out: "cali1", state: New}, true},
		{"egress of a workload without chains", nil, packet{in: "cali1", out: "eth0", state: New}, false},
		{"ingress of a workload without chains", nil, packet{in: "eth0", out: "cali1", state: New}, false},
		{"allowed egress to a workload without chains", []policy.Endpoint{open}, packet{in: "cali1", out: "cali9", state: New}, false},
		{"egress policy", []policy.Endpoint{open, isolated}, packet{in: "cali2", out: "cali1", state: New}, false},
		{"ingress policy", []policy.Endpoint{open, isolated}, packet{in: "cali1", out: "cali2", state: New}, false},
		{"established connection skips policy", []policy.Endpoint{isolated}, packet{in: "cali2", out: "eth0", state: Established}, true},
		{"forbidden connection, forwarded", []policy.Endpoint{open}, packet{in: "cali1", out: "eth0", state: Established, forbidden: true}, false},
		{"forbidden connection to the host", []policy.Endpoint{open}, packet{in: "cali1", state: Established, forbidden: true}, false},
		{"forbidden connection from the host", nil, packet{out: "cali1", state: Established, forbidden: true}, false},
		{"an invalid packet of a workload", []policy.Endpoint{open}, packet{in: "cali1", out: "eth0"}, false},
		{"an invalid packet between other interfaces", nil, packet{in: "eth0", out: "eth1"}, true},
		{"the host reaches its workloads", []policy.Endpoint{isolated}, packet{out: "cali2", state: New}, true},
		{"workload policy applies to IPVS traffic", []policy.Endpoint{isolated}, packet{out: "cali2", state: New, relayed: true}, false},
		{"egress policy applies to traffic to the host", []policy.Endpoint{isolated}, packet{in: "cali2", state: New}, false},
		{"neighbour discovery of a workload", []policy.Endpoint{isolated}, packet{in: "cali2", six: true, protocol: icmp6, icmp: 135}, true},
		{"router advertisement from a workload", []policy.Endpoint{open}, packet{in: "cali1", six: true, protocol: icmp6, icmp: 134, state: New}, false},

		{"host endpoint ingress", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 80, state: New}, false},
		{"host endpoint egress", []policy.Endpoint{closed}, packet{out: "eth0", protocol: tcp, port: 80, state: New}, false},
		{"interface without a host endpoint", []policy.Endpoint{closed}, packet{in: "eth1", protocol: tcp, port: 80, state: New}, true},
		{"* matches any interface", []policy.Endpoint{every}, packet{in: "eth1", protocol: tcp, port: 80, state: New}, false},
		{"* does not match loopback", []policy.Endpoint{every}, packet{out: "lo", protocol: tcp, port: 80, state: New}, true},
		{"a named interface overrides *", []policy.Endpoint{every, host("eth1", func(*policy.Endpoint) {})}, packet{in: "eth1", protocol: tcp, port: 80, state: New}, true},
		{"host ingress policy skips forwarded packets", []policy.Endpoint{closed, open}, packet{in: "eth0", out: "cali1", state: New}, true},
		{"inbound failsafe port", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 22, state: New}, true},
		{"inbound failsafe port used outbound", []policy.Endpoint{closed}, packet{out: "eth0", protocol: tcp, port: 22, state: New}, false},
		{"outbound failsafe port", []policy.Endpoint{closed}, packet{out: "eth0", protocol: udp, port: 53, state: New}, true},
		{"failsafe port with a net, source inside", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 179, peer: "10.1.1.1", state: New}, true},
		{"failsafe port with a net, source outside", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 179, peer: "10.2.1.1", state: New}, false},
		{"failsafe port for one family", []policy.Endpoint{closed}, packet{in: "eth0", six: true, protocol: tcp, port: 80, state: New}, true},
		{"link messages", []policy.Endpoint{closed}, packet{in: "eth0", six: true, protocol: icmp6, icmp: 135, state: New}, true},
		{"established connections of a host", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 80, state: Established}, true},
		{"IPIP of nodes", []policy.Endpoint{closed}, packet{in: "eth0", protocol: ipip, state: New}, true},
		{"VXLAN of nodes", []policy.Endpoint{closed}, packet{out: "eth0", protocol: udp, port: 4789, vni: 4096, state: New}, true},
		{"VXLAN with another VNI", []policy.Endpoint{closed}, packet{in: "eth0", protocol: udp, port: 4789, vni: 7, state: New}, false},
		{"egress policy of the interface after DNAT", []policy.Endpoint{closed}, packet{out: "eth0", protocol: tcp, port: 80, state: New, translatedLater: true}, false},
		{"failsafe port after DNAT", []policy.Endpoint{closed}, packet{out: "eth0", protocol: udp, port: 53, state: New, translatedLater: true}, true},
		{"DNAT to a workload", []policy.Endpoint{every, isolated}, packet{out: "cali2", protocol: tcp, port: 80, state: New, translatedLater: true}, true},

		{"forward policy, in", []policy.Endpoint{forward, open}, packet{in: "eth0", out: "cali1", state: New}, false},
		{"forward policy, with another program's mark", []policy.Endpoint{forward, open}, packet{in: "eth0", out: "cali1", state: New, mark: marks.Untracked}, false},
		{"forward policy, out", []policy.Endpoint{forward, open}, packet{in: "cali1", out: "eth0", state: New}, false},
		{"failsafe ports skip forwarded packets", []policy.Endpoint{forward, open}, packet{in: "eth0", out: "cali1", protocol: tcp, port: 22, state: New}, false},
		{"untracked policy", []policy.Endpoint{untracked}, packet{in: "eth0", protocol: tcp, port: 80, state: Established}, false},
		{"untracked: inbound failsafe port", []policy.Endpoint{untracked}, packet{in: "eth0", protocol: tcp, port: 22, state: New}, true},
		{"untracked: reply from an inbound failsafe port", []policy.Endpoint{untracked}, packet{out: "eth0", protocol: tcp, srcPort: 22, port: 5000, state: Established}, true},
		{"untracked: reply from an outbound failsafe port", []policy.Endpoint{untracked}, packet{in: "eth0", protocol: udp, srcPort: 53, port: 5000, state: Established}, true},
		{"link messages before tracking", []policy.Endpoint{untracked}, packet{in: "eth0", six: true, protocol: icmp6, icmp: 135}, true},
		{"untracked allow overrides host ingress policy", []policy.Endpoint{trusted}, packet{in: "eth0", protocol: tcp, port: 80}, true},
		{"untracked allow overrides host egress policy", []policy.Endpoint{trusted}, packet{out: "eth0", protocol: tcp, port: 80}, true},
		{"untracked allow overrides forward policy", []policy.Endpoint{trusted, open}, packet{in: "eth0", out: "cali1", state: New}, true},
		{"untracked allow does not override workload policy", []policy.Endpoint{trusted, isolated}, packet{in: "eth0", out: "cali2", state: New}, false},
		{"untracked policy without a match", []policy.Endpoint{undecided}, packet{in: "eth0", protocol: tcp, port: 80, state: New}, false},
		{"an existing Untracked mark is cleared", []policy.Endpoint{undecided}, packet{in: "eth0", protocol: tcp, port: 80, state: New, mark: marks.Untracked}, false},
		{"untracked policy allows before preDNAT", []policy.Endpoint{trustedFirst}, packet{in: "eth0", protocol: tcp, port: 80, state: New}, true},
		{"preDNAT policy", []policy.Endpoint{preDNAT, open}, packet{in: "eth0", out: "cali1", protocol: tcp, port: 80, state: New}, false},
		{"preDNAT: failsafe port", []policy.Endpoint{preDNAT, open}, packet{in: "eth0", out: "cali1", protocol: tcp, port: 22, state: New}, true},
		{"preDNAT allow overrides host ingress policy", []policy.Endpoint{admitting}, packet{in: "eth0", state: New}, true},
		{"preDNAT allow overrides forward ingress policy", []policy.Endpoint{admitting, open}, packet{in: "eth0", out: "cali1", state: New}, true},
		{"preDNAT allow does not admit an invalid packet", []policy.Endpoint{admitting}, packet{in: "eth0"}, false},
		{"preDNAT allow does not override workload policy", []policy.Endpoint{admittingAll, isolated}, packet{in: "cali2", state: New}, false},
		{"an existing admitted mark is cleared", []policy.Endpoint{admitting, host("eth1", func(e *policy.Endpoint) { e.Ingress = deny })},
			packet{in: "eth1", state: New, mark: marks.Untracked | marks.Forbidden}, false},
		{"preDNAT policy of * on a workload's interface", []policy.Endpoint{guardingAll, open}, packet{in: "cali1", state: New}, false},
		{"preDNAT policy of * on a named interface without one", []policy.Endpoint{guardingAll, host("eth0", func(*policy.Endpoint) {})}, packet{in: "eth0", state: New}, false},
		{"an invalid packet to a failsafe port", []policy.Endpoint{closed}, packet{in: "eth0", protocol: tcp, port: 22}, false},
		{"an invalid forwarded packet of a host endpoint", []policy.Endpoint{closed}, packet{in: "eth1", out: "eth0"}, false},
		{"preDNAT: established connection", []policy.Endpoint{preDNAT, open}, packet{in: "eth0", out: "cali1", state: Established}, true},
	} {
		f := &Frame{
			Marks: marks, Families: []policy.Family{policy.IPv4, policy.IPv6},
			Host: &model.HostPolicy{
				EndpointToHost: model.EndpointToHostReturn,
				FailsafeIn:     []model.FailsafePort{{Protocol: tcp, Port: 22}, {Protocol: tcp, Port: 179, Net: netip.MustParsePrefix("10.1.0.0/16")}, {Protocol: tcp, Port: 80, Net: netip.MustParsePrefix("::/0")}},
				FailsafeOut:    []model.FailsafePort{{Protocol: udp, Port: 53}},
			},
			Tunnels: map[policy.Family]model.EncapGuard{policy.IPv4: {IPIP: true, VXLANPort: 4789, VXLANVNI: 4096}},
		}
		n := newNode(t, f, c.ep, map[string]policy.Action{"deny": policy.Deny, "allow": policy.Allow})
		if got := n.passes(c.p); got != c.passes {
			t.Errorf("%s: %+v passes: %v", c.name, c.p, got)
		}
		if c.passes && n.mark&marks.Translated != 0 { // the outer packet of a tunnel would inherit the mark
			t.Errorf("%s: the Translated mark was not cleared", c.name)
		}
	}
}

// TestToHost checks how EndpointToHost treats packets to the host that the workload's policy allows.
func TestToHost(t *testing.T) {
	allow := policy.Path{Default: policy.Allow}
	eps := []policy.Endpoint{workload("cali1", allow, allow)}
	for _, c := range []struct {
		host   *model.HostPolicy
		passes bool
	}{
		{nil, false}, {&model.HostPolicy{}, false}, {&model.HostPolicy{EndpointToHost: model.EndpointToHostDrop}, false},
		{&model.HostPolicy{EndpointToHost: model.EndpointToHostAccept}, true}, {&model.HostPolicy{EndpointToHost: model.EndpointToHostReturn}, true},
	} {
		n := newNode(t, &Frame{Marks: marks, Families: []policy.Family{policy.IPv4}, Host: c.host}, eps, nil)
		if got := n.passes(packet{in: "cali1", state: New}); got != c.passes {
			t.Errorf("%+v: passes %v", c.host, got)
		}
	}
}

// TestTiers checks which policies are evaluated, and in which order.
func TestTiers(t *testing.T) {
	p := path(policy.Deny, []string{"a", "b", "c"}, []string{"d", "e"})
	pass := path(policy.Allow, []string{"a"}, []string{"d"})
	pass.Tiers[0].End, pass.Tiers[1].End = policy.Pass, policy.Pass
	for _, c := range []struct {
		path    policy.Path
		decides map[string]policy.Action
		called  []string
		passes  bool
	}{
		{p, nil, []string{"a", "b", "c"}, false}, // denied at the end of the first tier
		{p, map[string]policy.Action{"b": policy.Allow}, []string{"a", "b"}, true},
		{p, map[string]policy.Action{"b": policy.Pass}, []string{"a", "b", "d", "e"}, false},
		{p, map[string]policy.Action{"a": policy.Pass, "d": policy.Allow}, []string{"a", "d"}, true},
		{p, map[string]policy.Action{"a": policy.Pass, "d": policy.Pass}, []string{"a", "d"}, false}, // denied by the path's default
		{p, map[string]policy.Action{"a": policy.Deny, "b": policy.Allow}, []string{"a"}, false},
		{pass, nil, []string{"a", "d"}, true},
		{pass, map[string]policy.Action{"d": policy.Deny}, []string{"a", "d"}, false},
	} {
		n := newNode(t, &Frame{Marks: marks, Families: []policy.Family{policy.IPv4}}, []policy.Endpoint{workload("cali1", c.path, c.path)}, c.decides)
		if got := n.passes(packet{in: "eth0", out: "cali1", state: New}); got != c.passes || !slices.Equal(n.called, c.called) {
			t.Errorf("%v: passes %v, called %v; want %v, %v", c.decides, got, n.called, c.passes, c.called)
		}
	}
}

// TestNotTracked checks that an untracked policy disables conntrack for the packets that it allows, also forwarded ones.
func TestNotTracked(t *testing.T) {
	allow := path(0, []string{"allow"})
	eps := []policy.Endpoint{host("eth0", func(e *policy.Endpoint) { e.UntrackedIngress, e.UntrackedEgress = allow, allow })}
	for _, c := range []struct {
		p       packet
		tracked bool
	}{{packet{in: "eth0", state: New}, false}, {packet{out: "eth0", state: New}, false}, {packet{in: "eth0", out: "eth1", state: New}, false}, {packet{in: "eth1", state: New}, true}} {
		n := newNode(t, &Frame{Marks: marks, Families: []policy.Family{policy.IPv4}}, eps, map[string]policy.Action{"allow": policy.Allow})
		if !n.passes(c.p) || n.tracked != c.tracked {
			t.Errorf("%+v: tracked %v", c.p, n.tracked)
		}
	}
}

// TestFan checks that a packet traverses only the policies that can match its port, in policy order.
func TestFan(t *testing.T) {
	p := path(policy.Deny, []string{"first", "web", "tls", "all", "last"})
	port := func(first, last uint16, chains ...int) policy.FanRange {
		return policy.FanRange{Protocol: model.ProtocolTCP, Ports: model.PortRange{First: first, Last: last}, Chains: chains}
	}
	tier := &p.Tiers[0]
	tier.Fans = []policy.Fan{{ID: "id", From: 1, To: 4, Ranges: []policy.FanRange{port(80, 80, 0, 2), port(443, 443, 1, 2), port(444, 1000, 2)}}}
	f := &Frame{Marks: marks, Families: []policy.Family{policy.IPv4}}
	for _, c := range []struct {
		port   uint16
		web    policy.Action
		called []string
	}{
		{80, 0, []string{"first", "web", "all", "last"}}, {80, policy.Allow, []string{"first", "web"}}, {443, 0, []string{"first", "tls", "all", "last"}},
		{500, 0, []string{"first", "all", "last"}}, {8080, 0, []string{"first", "last"}},
	} {
		n := newNode(t, f, []policy.Endpoint{workload("cali1", p, p)}, map[string]policy.Action{"web": c.web})
		for _, chain := range f.Fan(policy.MadeFan{Fan: &tier.Fans[0], Run: tier.Chains[1:4]}) {
			n.chains[chain.Name] = chain.Rules
		}
		n.passes(packet{in: "eth0", out: "cali1", protocol: model.ProtocolTCP, port: c.port, state: New})
		if !slices.Equal(n.called, c.called) {
			t.Errorf("port %d: called %v; want %v", c.port, n.called, c.called)
		}
	}
}
