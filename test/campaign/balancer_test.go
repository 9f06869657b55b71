package campaign

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

func balancedFlow() *probe {
	return &probe{balanced: true, Probe: &traffic.Probe{
		Mode: traffic.UDPFlow, From: traffic.Netns("outside"), Target: netip.AddrPortFrom(netip.IPv6Loopback(), portBalanced),
	}}
}

func arrival(p *probe, seconds float64, server string) packet {
	return packet{traffic.Packet{Sent: at(seconds), Last: at(seconds), Server: server}, p}
}

func TestFlowsKeepTheirPods(t *testing.T) {
	silence := func(kind, server string, begin float64) window {
		return window{excuse: excuse{loss: true}, fault: event{kind: kind, host: &host{server: &lab.Pod{Name: server}}}, begin: at(begin), end: at(begin + 10)}
	}
	windows := []window{silence(linkFlap, "b", 10), silence(linkFlap, "a", 30), silence(freshAgent, "a", 50)}
	for name, c := range map[string]struct {
		times []float64 // of the packets, which reach two pods in turn
		fails bool
	}{
		"no move":                    {[]float64{1}, false},
		"a move without a fault":     {[]float64{1, 2}, true},
		"early from the silent node": {[]float64{1, 31}, false},
		"early from a fresh agent":   {[]float64{1, 51}, true},
		"early from a healthy node":  {[]float64{1, 11}, true},
		"a move after 3 s":           {[]float64{1, 13}, false},
		"a move after the excuse":    {[]float64{1, 21}, true},
		"a return":                   {[]float64{1, 13, 100}, false},
		"a late return":              {[]float64{1, 13, 200}, true},
	} {
		flow := balancedFlow()
		var packets []packet
		for i, seconds := range c.times {
			packets = append(packets, arrival(flow, seconds, choose(i%2 == 0, "a", "b")))
		}
		if _, err := checkFlowPods(packets, windows); (err != nil) != c.fails {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestScopesOfBalancedPackets(t *testing.T) {
	n1 := &host{server: &lab.Pod{Name: "a"}}
	for name, c := range map[string]struct {
		kind          string
		packet        packet
		allowed, want bool
	}{
		"a loss without the link":         {balancerRemoved, arrival(balancedFlow(), 1, ""), true, true},
		"a loss of another probe":         {balancerRemoved, arrival(allowedProbe(n1, n1), 1, ""), true, false},
		"a leak without the link":         {balancerRemoved, arrival(balancedFlow(), 1, "a"), false, false},
		"a leak on the flushed node":      {rulesRemoved, arrival(balancedFlow(), 1, "a"), false, true},
		"a leak on another node":          {rulesRemoved, arrival(balancedFlow(), 1, "b"), false, false},
		"a loss in a drain":               {drain, arrival(balancedFlow(), 1, ""), true, false},
		"a loss in a change of endpoints": {endpointChange, arrival(balancedFlow(), 1, ""), true, false},
	} {
		w := window{fault: event{kind: c.kind, host: n1}, begin: at(0), end: at(2)}
		w.excuse, _ = excuseFor(w.fault, nil)
		if got := w.covers(c.packet, c.allowed); got != c.want {
			t.Errorf("%s: excused %t, want %t", name, got, c.want)
		}
	}
}
