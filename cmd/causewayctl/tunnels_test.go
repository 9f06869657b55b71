package main

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
)

func TestPrintChecksumOffload(t *testing.T) {
	var out strings.Builder
	printTunnels(&out, status.Encapsulation{Tunnels: []status.Tunnel{
		{Device: "tunl0", Wanted: true, Up: true},
		{Device: "vxlan.calico", Wanted: true, Up: true, ChecksumOffload: "on", ChecksumOffloadReason: "supported by eth0 (ena)"},
		{Device: "vxlan-v6.calico", Up: true, ChecksumOffload: "off"},
	}})
	const want = "Tunnel\ttunl0 up\nTunnel\tvxlan.calico up\n\tchecksum offload on: supported by eth0 (ena)\n" +
		"Tunnel\tvxlan-v6.calico up, no longer needed\n\tchecksum offload off\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
