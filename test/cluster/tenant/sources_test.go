package tenant_test

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// sourceGrant follows a pod with allowedSourcePrefixes on one node. No route leads to its prefix.
func (c *cluster) sourceGrant(t *testing.T, node int) {
	n := c.nodes[node]
	configureFelix(t, "workloadSourceSpoofing: Any")
	defer configureFelix(t, "")
	sender := c.run(t, node, "monitoring", "sender-"+n.Name(), annotation("cni.projectcalico.org/allowedSourcePrefixes", `["203.0.113.0/25"]`))
	to := netip.MustParseAddrPort(outsideAddress + ":7001")
	expect := func(passes bool) {
		t.Helper()
		probes := []probe{
			{from: sender, source: "203.0.113.7", to: to, allowed: passes},
			{from: sender, source: "203.0.113.200", to: to},
			{from: c.probe, source: "203.0.113.7", to: to},
			{from: sender, to: to, allowed: true},
		}
		patience.Eventually(t, func() string {
			for _, x := range c.packets.wrong(t, probes) {
				return fmt.Sprintf("%s with the source %q: want allowed=%t", x.from, x.source, x.allowed)
			}
			return ""
		})
	}
	expect(true)

	// The log names each repair. A new agent must not switch rp_filter on while it reads the pods.
	repairs := rpFilterRepairs(t, n)
	must(t, n.Restart(t.Context()))
	must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
	expect(true)
	if now := rpFilterRepairs(t, n); now != repairs {
		t.Errorf("the new agent changed rp_filter %d times", now-repairs)
	}

	// Ubuntu's default defeats the grant. The warning names the remedy.
	setAll := func(value string) {
		_, err := n.Exec(t.Context(), "sysctl", "-w", "net.ipv4.conf.all.rp_filter="+value)
		must(t, err)
	}
	setAll("2")
	expect(false)
	must(t, n.Restart(t.Context())) // an agent caches its warnings
	must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
	patience.Until(t, "a warning names the pod", func() bool {
		return strings.Contains(fmt.Sprint(operator.Status(t, n).Warnings), "pod monitoring/sender-"+n.Name()+" sends from 203.0.113.0/25")
	})
	setAll("0")
	expect(true)

	configureFelix(t, "")
	expect(false)
	patience.Until(t, "all pods' links have a strict rp_filter", func() bool {
		values, err := n.Exec(t.Context(), "sh", "-c", "sort -u /proc/sys/net/ipv4/conf/cali*/rp_filter")
		must(t, err)
		return strings.TrimSpace(values) == "1"
	})
}

func rpFilterRepairs(t *testing.T, n *lab.Node) int {
	log, err := os.ReadFile(n.Daemons()[0].LogPath())
	must(t, err)
	return strings.Count(string(log), "rp_filter: is")
}
