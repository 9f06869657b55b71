package reach

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var connections = flag.Int("connections", 10, "random connections to Services of a real kube-proxy, per backend")

func (f *fabric) Advertisements(ctx context.Context, a netip.Addr) (explain.Advertisements, error) {
	out := explain.Advertisements{Routes: map[string][]model.RouteReasons{}}
	for _, n := range f.Agents() {
		list, err := status.FetchRoutes(ctx, socket(n), url.Values{"prefix": {a.String()}})
		if err != nil {
			return out, err
		}
		out.Routes[n.Name()] = list.Routes
	}
	return out, nil
}

func (f *fabric) WhyNotAdvertised(context.Context, netip.Addr) (string, map[string]string) {
	return "", nil
}

// call is a connection to one of a Service's addresses.
type call struct {
	from place
	to   netip.AddrPort
}

// at returns the address with the port of the Services.
func at(address string) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr(address), 80)
}

// kubeProxy compares explain with real connections to the Services of a real kube-proxy. The switch is the client
// outside the cluster.
func (f *fabric) kubeProxy(t *testing.T, mode string) {
	pod1, pod2, pod3, n1, n2 := f.places[0], f.places[2], f.places[4], f.places[f.pods], f.places[f.pods+1]
	local := object{"externalTrafficPolicy": "Local"}
	services := []*service{
		{1, object{}, []place{pod2, pod3}},
		{2, local, []place{pod2}},
		{3, local, []place{pod1, pod3}},
		{4, object{"internalTrafficPolicy": "Local"}, []place{pod2}},
		{5, object{}, nil},
		{6, object{"loadBalancerSourceRanges": []string{"10.10.0.1/32", "10.10.0.12/32"}}, []place{pod3}},
		{7, object{"loadBalancerSourceRanges": []string{"192.0.2.0/24"}}, []place{pod3}},
		{8, object{"sessionAffinity": "ClientIP", "sessionAffinityConfig": object{"clientIP": object{"timeoutSeconds": 600}}}, []place{pod1, pod2}},
		{9, object{"externalTrafficPolicy": "Local", "internalTrafficPolicy": "Local"}, []place{n2}},
		{10, object{}, []place{pod2, f.places[3], pod3}},
	}
	f.runKubeProxy(t, mode, services)
	f.advertise(t, services)
	sw := f.Node("sw")
	mustRun(t, sw, "ip address add 10.10.0.1/24 dev br0 && sysctl -qw net.ipv4.conf.br0.forwarding=0")
	outside := place{name: "outside", addrs: []netip.Addr{netip.MustParseAddr("10.10.0.1")}, do: sw.Do, node: sw}
	port := func(n place, s int) netip.AddrPort {
		return netip.AddrPortFrom(n.addr(false), services[s-1].nodePort())
	}

	for _, c := range []struct {
		call
		want string
	}{
		{call{outside, at("198.51.100.2")}, "entries [n2]|10.10.0.1 > " + pod2.addr(false).String()},
		{call{outside, at("198.51.100.1")}, "entries [n1 n2 n3]"},
		{call{outside, port(n1, 2)}, "traffic policy Local and no ready endpoint on this node"},
		{call{outside, port(n2, 2)}, "10.10.0.1 > " + pod2.addr(false).String()},
		{call{outside, port(n1, 5)}, "has no ready endpoint"},
		{call{outside, at("198.51.100.7")}, "10.10.0.1 is not in the loadBalancerSourceRanges"},
		{call{outside, at("10.96.2.1")}, "no node advertises 10.96.2.1"},
		{call{n1, at("198.51.100.2")}, ": passes"},
		{call{n1, at("10.96.2.4")}, "traffic policy Local and no ready endpoint on this node"},
		{call{n1, port(n2, 1)}, ": passes"},
		{call{pod1, port(n2, 1)}, ": passes"},
		{call{n1, at("198.51.100.1")}, ": passes"},
		{call{pod1, at("10.96.2.4")}, "traffic policy Local and no ready endpoint on this node"},
		{call{pod1, at("10.96.2.5")}, "has no ready endpoint"},
		{call{pod1, at("198.51.100.6")}, "is not in the loadBalancerSourceRanges"},
		{call{pod1, at("198.51.100.2")}, pod1.addr(false).String() + " > " + pod2.addr(false).String()},
		{call{pod1, port(f.places[f.pods+2], 2)}, ": stops"}, // the reply bypasses n3, or n3 treats the pod as external
		{call{pod1, at("10.96.2.3")}, ": passes"},            // one backend is the client itself
	} {
		f.compare(t, c.call, c.want)
	}
	for range *connections {
		s := services[f.rng.IntN(len(services))]
		c := call{from: []place{outside, f.places[f.rng.IntN(f.pods)], f.places[f.pods+f.rng.IntN(3)]}[f.rng.IntN(3)]}
		c.to = []netip.AddrPort{at(s.clusterIP()), at(s.loadBalancer()), at(s.externalIP()), port(f.places[f.pods+f.rng.IntN(3)], s.number)}[f.rng.IntN(4)]
		t.Logf("%s > %s, %s: %s", c.from.name, c.to, s, f.compare(t, c, "").Text().Summary)
	}
	t.Run("balancer", func(t *testing.T) { f.balancer(t, outside) })
}

// advertise passes the Services to the agents, which advertise their LoadBalancer addresses and external IPs.
func (f *fabric) advertise(t *testing.T, services []*service) {
	var documents []string
	for _, s := range services {
		svc, slice := s.objects()
		for _, o := range []object{svc, slice} {
			text, err := json.Marshal(o)
			if err != nil {
				t.Fatal(err)
			}
			documents = append(documents, string(text))
		}
	}
	f.manifests.Write(t, "services.yaml", strings.Join(documents, "\n---\n"))
	f.manifests.Write(t, "bgp.yaml", f.manifests.Read(t, "bgp.yaml")+"  serviceLoadBalancerIPs: [{cidr: 198.51.100.0/24}]\n  serviceExternalIPs: [{cidr: 203.0.113.0/24}]\n")
}

// compare waits until real connections match the answer of explain, and the answer contains each part of want.
func (f *fabric) compare(t *testing.T, c call, want string) (answer *explain.Answer) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	scenario.Eventually(t, time.Minute, fmt.Sprintf("seed %d: %s > %s", *seed, c.from.name, c.to), func() error {
		answers, err := explain.TraceConnection(ctx, f, explain.Connection{From: c.from.addr(false).String(), To: c.to.Addr().String(), Port: c.to.Port()})
		if err != nil {
			return err
		}
		answer = answers[0]
		predicted := map[string][]string{} // by entry node
		for _, trip := range answer.Trips {
			predicted[trip.Entry] = append(predicted[trip.Entry], seenBy(trip))
		}
		text := fmt.Sprintf("%s\nentries %v, predicted %v\n%s", answer.Text().Summary, answer.Entries, predicted, describe(answer))
		for part := range strings.SplitSeq(want, "|") {
			if !strings.Contains(text, part) || strings.HasPrefix(text, "uncertain") {
				return fmt.Errorf("the answer is uncertain or lacks %q: %s", part, text)
			}
		}
		for entry, possible := range predicted {
			if entry != "" {
				mustRun(t, c.from.node, fmt.Sprintf("ip route replace %s via 10.10.0.1%s", c.to.Addr(), strings.TrimPrefix(entry, "n")))
			}
			if seen := c.dial(ctx, !slices.Contains(possible, failed)); !slices.Contains(possible, seen) {
				return fmt.Errorf("through %q the result is %q, and the answer is: %s", entry, seen, text)
			}
		}
		return nil
	})
	return answer
}

// failed is the result of a connection that is dropped or refused.
const failed = "failed"

// seenBy returns the addresses that the server sees according to a trip.
func seenBy(trip explain.Trip) string {
	leaves := trip.Request.Legs[len(trip.Request.Legs)-1].Hop == nil // to the switch, which does not forward
	if trip.Verdict() == explain.Stops || leaves {
		return failed
	}
	return fmt.Sprint(trip.Reply.To, " > ", netip.AddrPortFrom(trip.Reply.From, trip.Reply.FromPort))
}

// dial connects and returns the addresses that the server sees. If success is expected, the timeout allows for a busy
// machine.
func (c call) dial(ctx context.Context, expected bool) string {
	d := net.Dialer{Timeout: time.Second / 2, LocalAddr: &net.TCPAddr{IP: c.from.addr(false).AsSlice()}}
	if expected {
		d.Timeout = 10 * time.Second
	}
	var conn net.Conn
	if c.from.do(func() (err error) { conn, err = d.DialContext(ctx, "tcp", c.to.String()); return err }) != nil {
		return failed
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // the connection is open
	seen, err := io.ReadAll(conn)
	if err != nil {
		return err.Error()
	}
	return string(seen)
}
