package kerneltest

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// redirects returns a pod's packet to the host by the uplink on which it left. The host must send the pod no redirect.
func redirects(t *testing.T, n *Node, start Start) {
	looped := n.Packet(true, unix.IPPROTO_UDP, "pod0", "outside", 80)
	looped.In = looped.Out
	n.Lab.Run(t, "ip", "-6", "address", "add", "fe80::1/64", "dev", looped.In, "nodad") // the source of a redirect
	// The kernel counts a redirect after the packet filter has accepted it (ndisc_send_skb).
	sent := func() string { return n.Lab.Run(t, "grep", "Icmp6OutRedirects", "/proc/net/snmp6") }
	causesRedirect := func() bool {
		before := sent()
		_, err := n.Lab.Fire([]trace.Packet{looped})
		Must(t, err)
		return sent() != before
	}
	if !causesRedirect() {
		t.Fatal("without rules the host has sent no redirect")
	}

	Must(t, n.Engine.SetEndpoint(Pod(0, "app=a")))
	n.start(start)
	n.Backend.InSync()
	n.Flush()
	n.Settle()
	if causesRedirect() {
		t.Error("the host has sent a redirect to the pod")
	}
	n.Expect("other packets of the host", "host > pod0:80 yes")
}
