package main

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
)

func TestNodesShowsEncryption(t *testing.T) {
	st := status.Status{Node: "n1", Ready: true}
	if _, line := nodeLine(st, nil); strings.Contains(line, "encryption") {
		t.Errorf("without WireGuard: %s", line)
	}
	st.WireGuard = &status.WireGuard{Required: true, Devices: []status.WireGuardDevice{{Up: true, Nodes: 2, Encrypted: 2}}}
	if _, line := nodeLine(st, nil); !strings.Contains(line, "encryption: required") {
		t.Errorf("with WireGuard: %s", line)
	}
}
