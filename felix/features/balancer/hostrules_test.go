package balancer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
)

// TestHostRules_Slow has the usual rules against stray TCP packets in the table mangle, and the manual's remedies.
func TestHostRules_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	const withoutSYN = " -p tcp ! --syn -m conntrack --ctstate NEW -j DROP"
	setRules := func(rules ...string) {
		for _, f := range families {
			iptables := pick(f, "iptables", "ip6tables") + " -w -t mangle"
			script := iptables + " -F"
			for _, rule := range rules {
				script += "; " + iptables + " -A " + rule
			}
			for _, n := range l.nodes {
				l.sh(n.ns, "range=%s; %s", l.snap.BGP.Balancer.Ranges[f], script)
			}
		}
	}
	setRules("PREROUTING" + withoutSYN)
	for _, from := range clientAddr(0) {
		if _, err := l.dial("tcp", from, silenceTimeout); !os.IsTimeout(errors.Unwrap(err)) {
			t.Errorf("the rule that the agent reports does not stall %s: %v", from, err)
		}
	}
	for _, rules := range [][]string{
		{"PREROUTING -m conntrack --ctstate INVALID -j DROP"},
		{"PREROUTING ! -d $range" + withoutSYN},
		{"INPUT" + withoutSYN, "FORWARD" + withoutSYN},
	} {
		setRules(rules...)
		l.set(endpoints{"", "r", "", ""})
		connections := l.open(3, "tcp")
		l.set(endpoints{"", "t", "r", ""})
		l.useEverywhere(connections)
		for _, c := range connections { // a FIN is invalid on each node without its connection
			must(t, c.Conn.(*net.TCPConn).CloseWrite())
			if _, err := c.replies.ReadByte(); !errors.Is(err, io.EOF) {
				t.Errorf("with %q, the pod has not closed the connection: %v", rules, err)
			}
		}
	}
}
