package status

import (
	"slices"
	"testing"
)

func TestEncryptionRows(t *testing.T) {
	up := WireGuardDevice{Name: "wireguard.cali", Family: "IPv4", Up: true, PublicKey: "K", Nodes: 8, Encrypted: 8}
	with := func(change func(*WireGuardDevice)) []WireGuardDevice {
		d := up
		change(&d)
		return []WireGuardDevice{d}
	}
	for _, c := range []struct {
		state        WireGuard
		row, summary string
	}{
		{WireGuard{Devices: []WireGuardDevice{up}}, "IPv4 WireGuard, to 8 of 8 nodes; public key K", "on"},
		{WireGuard{Required: true, Devices: with(func(d *WireGuardDevice) { d.Encrypted, d.NoKey = 2, []string{"a", "b", "c", "d", "e", "f"} })},
			"IPv4 WireGuard, required, to 2 of 8 nodes; public key K; no key: a, b, c, d, e and 1 more", "required, 2 of 8 tunnels"},
		{WireGuard{Devices: with(func(d *WireGuardDevice) { d.Up, d.Encrypted = false, 0 })}, "IPv4 WireGuard, but wireguard.cali is not up", "on, 0 of 8 tunnels"},
		{WireGuard{Devices: with(func(d *WireGuardDevice) { d.Draining, d.WaitingFor = true, []string{"a"} })},
			"IPv4 WireGuard, switched off; still accepted from a", "switching off"},
	} {
		st := Status{WireGuard: &c.state}
		if page := st.rows(func(f Field) bool { return f.OnPage }); !slices.Contains(st.Rows(), Row{"Encryption", c.row}) || !slices.Contains(page, Row{"Encryption", c.row}) {
			t.Errorf("got %q, want %q", formatEncryption(&st), c.row)
		}
		if got := c.state.Summary(); got != c.summary {
			t.Errorf("summary %q, want %q", got, c.summary)
		}
	}
}
