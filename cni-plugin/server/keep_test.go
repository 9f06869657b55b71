package server

import (
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRepairAfterNotification changes the host's end of a link, as systemd and network managers do.
func TestRepairAfterNotification(t *testing.T) {
	r := newRig(t)
	r.config.Resync = time.Hour
	r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	r.add(l, rt)
	for _, command := range []string{
		"sysctl -qw net.ipv4.conf.HOST.rp_filter=2", "sysctl -qw net.ipv4.conf.HOST.proxy_arp=0", "sysctl -qw net.ipv6.conf.HOST.forwarding=0",
		"ip link set HOST address 02:00:00:00:00:01", "ip -6 address flush dev HOST", "ip route flush table all protocol 83",
	} {
		sandbox.Run(t, "sh", "-ec", strings.ReplaceAll(command, "HOST", hostNameOf(rt)))
		poll.Until(t, "the repair of "+command, func() bool {
			return strings.Contains(sandbox.Run(t, "ip", "route", "show", "table", "all"), "proto 83") && r.check(l, rt) == nil
		})
	}
	r.del(l, rt)
	r.clean()
}
