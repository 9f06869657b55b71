package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
)

// With Setup.Balancer the servers are the endpoints of two balanced Services, and the outside host is their client.

// The kinds of fault that need Setup.Balancer.
const endpointChange, balancerRemoved = "endpoint-change", "balancer-removed"

var balancerFaults = []faultKind{
	{endpointChange, false, changeEndpoint},
	{balancerRemoved, false, func(ctx context.Context, f *fault) error {
		return f.damage(ctx, "ip link delete balance.cali", "ip link set balance.cali down",
			"ip route flush table 7180; ip -6 route flush table 7180",
			"ip rule delete table 7180; ip -6 rule delete table 7180",
			"nft delete table ip causeway-balancer; nft delete table ip6 causeway-balancer")
	}},
}

const balancerTable = "causeway-balancer"

const balancedIPv4, balancedIPv6 = "10.9.0.0/24", "fd00:9::/120"

// balancedService is a LoadBalancer Service of both families.
type balancedService struct {
	name          string
	trafficPolicy string
	addresses     addresses
}

// A change of the endpoints gives connections of both Services another owner. For "local" the ToRs also rehash.
var balancedServices = []balancedService{
	{"cluster", "Cluster", addressesOf("10.9.0.1", "fd00:9::1")},
	{"local", "Local", addressesOf("10.9.0.2", "fd00:9::2")},
}

// endpointState is the state of a node's server in the EndpointSlices. The server replies in every state.
type endpointState int

const (
	endpointReady endpointState = iota
	endpointTerminating
	endpointUnready
	endpointStates
)

func (s endpointState) String() string { return []string{"ready", "terminating", "unready"}[s] }

var balancedPorts = fmt.Sprintf("ports: [{name: tcp, protocol: TCP, port: %d}, {name: udp, protocol: UDP, port: %[1]d}, {name: denied, protocol: UDP, port: %d}]",
	portBalanced, portDenied)

// service has a foreign class, so that the controller keeps its addresses.
func (s balancedService) service() object {
	o := newObject("Service", s.name, "namespace: server",
		"type: LoadBalancer, loadBalancerClass: example.org/lab, externalTrafficPolicy: %s, ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], %s",
		s.trafficPolicy, balancedPorts)
	o.body += fmt.Sprintf(", status: {loadBalancer: {ingress: [{ip: %q}, {ip: %q}]}}", s.addresses[0], s.addresses[1])
	return o
}

// endpointSlice returns the slice of IPv4 (0) or IPv6 (1).
func (s balancedService) endpointSlice(hosts []*host, family int) object {
	var endpoints []string
	for _, h := range hosts {
		endpoints = append(endpoints, fmt.Sprintf("{addresses: [%q], nodeName: %s, conditions: {ready: %t, serving: %t, terminating: %t}}",
			podAddresses(h.server)[family], h, h.endpoint == endpointReady, h.endpoint != endpointUnready, h.endpoint == endpointTerminating))
	}
	addressType := []string{"IPv4", "IPv6"}[family]
	return object{"EndpointSlice", s.name + "-" + strings.ToLower(addressType), fmt.Sprintf(
		"namespace: server, labels: {kubernetes.io/service-name: %s}}, addressType: %s, %s, endpoints: [%s]", s.name, addressType, balancedPorts, strings.Join(endpoints, ", "))}
}

// balancedPolicy allows only the client's own addresses, so a masqueraded packet is lost.
func balancedPolicy() object {
	var rules []string
	for _, client := range nodeAddresses(outsideNumber) {
		for _, protocol := range []string{"TCP", "UDP"} {
			rules = append(rules, fmt.Sprintf("{action: Allow, protocol: %s, source: {nets: [%q]}, destination: {ports: [%d]}}",
				protocol, netip.PrefixFrom(client, client.BitLen()), portBalanced))
		}
	}
	return newObject("GlobalNetworkPolicy", "balanced", "", `order: 19, selector: "projectcalico.org/namespace == 'server'", types: [Ingress], ingress: [%s]`,
		strings.Join(rules, ",\n  "))
}

// leftToProxy replaces kube-proxy's rules for the balanced Services. It drops what kube-proxy would translate, so each
// packet that the balancer misses is a loss, and a deleted table excuses no reset. Its hook keeps the kernel's NAT active.
const leftToProxy = `chain prerouting {
  type nat hook prerouting priority -100
  ip daddr ` + balancedIPv4 + ` counter drop
  ip6 daddr ` + balancedIPv6 + ` counter drop
}`

// startBalancer creates the Services, and waits until the ToRs spread their packets.
func (b *testbed) startBalancer(ctx context.Context) error {
	if !b.Balancer {
		return nil
	}
	errs := []error{b.store.apply(ctx, balancedPolicy(), 0), b.writeEndpoints(ctx)}
	for _, h := range b.hosts {
		errs = append(errs, h.addOwnedTable(ctx, "left-to-proxy", leftToProxy))
	}
	for _, s := range balancedServices {
		errs = append(errs, b.store.apply(ctx, s.service(), 0))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return b.checkNextHops(ctx)
}

func (b *testbed) writeEndpoints(ctx context.Context) (err error) {
	for _, s := range balancedServices {
		for family := range s.addresses {
			err = errors.Join(err, b.store.apply(ctx, s.endpointSlice(b.hosts, family), 0))
		}
	}
	return err
}

func (b *testbed) readyEndpoints() []*host {
	return slices.DeleteFunc(slices.Clone(b.hosts), func(h *host) bool { return h.endpoint != endpointReady })
}

// changeEndpoint gives a server another state. If it is the last ready one, all others become ready instead.
func changeEndpoint(ctx context.Context, f *fault) error {
	f.settingsMu.Lock()
	defer f.settingsMu.Unlock()
	f.host.endpoint = (f.host.endpoint + 1 + endpointState(f.variant%2)) % endpointStates
	scaleUp := len(f.readyEndpoints()) == 0
	var states []endpointState
	for _, h := range f.hosts {
		if scaleUp {
			h.endpoint = endpointReady
		}
		states = append(states, h.endpoint)
	}
	defer f.begin(ctx, nil, "%s", states)()
	return f.writeEndpoints(ctx)
}

// checkNextHops waits until both ToRs have a next hop for each node that must advertise a Service.
// The probes would also work with a single one.
func (b *testbed) checkNextHops(ctx context.Context) error {
	if !b.Balancer {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(40*time.Second)) // BIRD's graceful restart takes up to 20 s
	defer cancel()
	return await(ctx, "next hops of the balanced Services", func() (err error) {
		for _, s := range balancedServices {
			for family, address := range s.addresses {
				prefix, want := []string{balancedIPv4, balancedIPv6}[family], b.hosts
				if s.trafficPolicy == "Local" {
					prefix, want = address.String(), b.readyEndpoints()
				}
				for _, tor := range []string{"tor1", "tor2"} {
					err = errors.Join(err, b.routesThrough(context.WithoutCancel(ctx), tor, prefix, want))
				}
			}
		}
		return err
	})
}

func (b *testbed) routesThrough(ctx context.Context, tor, prefix string, want []*host) error {
	route, err := b.lab.Node(tor).Exec(ctx, "ip", "-o", choose(strings.Contains(prefix, ":"), "-6", "-4"), "route", "show", prefix)
	if err != nil {
		return err
	}
	for i, h := range b.hosts {
		if strings.Contains(route, fmt.Sprint("dev eth", nodeNumbers[i])) != slices.Contains(want, h) {
			return fmt.Errorf("%s routes %s by %q, want the next hops %s", tor, prefix, route, want)
		}
	}
	return nil
}

// membersReached returns an error if a node must balance, and lacks its rules or a member.
func membersReached(s *status.Balancer) error {
	if s != nil && (!s.Active || len(s.Unreachable) > 0) {
		return fmt.Errorf("the balancer is active: %t, and does not reach %q", s.Active, s.Unreachable)
	}
	return nil
}
