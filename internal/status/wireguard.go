package status

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// WireGuard is the encryption between nodes as the kernel has it.
type WireGuard struct {
	Required  bool              `json:"required,omitempty"` // clear packets between pods are dropped
	Devices   []WireGuardDevice `json:"devices"`
	Clear     []string          `json:"clear,omitempty"` // the IP families that have pods, and are not enabled
	NoMetrics bool              `json:"-"`               // prometheusWireGuardMetricsEnabled is false
}

// WireGuardDevice is the device of one IP family.
type WireGuardDevice struct {
	Name      string     `json:"name"`
	Family    string     `json:"family"`
	Up        bool       `json:"up"`
	PublicKey string     `json:"publicKey,omitempty"`
	Port      int        `json:"port,omitempty"`
	MTU       int        `json:"mtu,omitempty"`
	Address   netip.Addr `json:"address,omitzero"`
	Peers     int        `json:"peers"`
	// Nodes counts the other nodes of the family, and Encrypted those whose blocks are routed to the device.
	Nodes       int      `json:"nodes"`
	Encrypted   int      `json:"encrypted"`
	NoKey       []string `json:"noKey,omitempty"`
	NoHandshake []string `json:"noHandshake,omitempty"`
	// Draining is set after WireGuard was switched off. The device only receives, until the nodes of WaitingFor have
	// withdrawn their keys.
	Draining   bool     `json:"draining,omitempty"`
	WaitingFor []string `json:"waitingFor,omitempty"`

	Counters []WireGuardPeer `json:"-"` // for the metrics
}

// WireGuardPeer has the kernel's counters of one peer.
type WireGuardPeer struct {
	PublicKey      string
	Endpoint       netip.AddrPort
	Handshake      time.Time
	Sent, Received int64 // bytes
}

func formatEncryption(st *Status) (rows []string) {
	if st.WireGuard == nil {
		return nil
	}
	for _, d := range st.WireGuard.Devices {
		text := d.Family + " WireGuard"
		if st.WireGuard.Required {
			text += ", required"
		}
		switch {
		case d.Draining && len(d.WaitingFor) > 0:
			text += ", switched off; still accepted from " + someNodes(d.WaitingFor)
		case d.Draining:
			text += ", switched off; " + d.Name + " is being removed"
		case !d.Up:
			text += ", but " + d.Name + " is not up"
		default:
			text += fmt.Sprintf(", to %d of %s; public key %s", d.Encrypted, plural.Count(d.Nodes, "node", "nodes"), d.PublicKey)
		}
		if len(d.NoKey) > 0 {
			text += "; no key: " + someNodes(d.NoKey)
		}
		if len(d.NoHandshake) > 0 {
			text += "; no handshake: " + someNodes(d.NoHandshake)
		}
		rows = append(rows, text)
	}
	for _, family := range st.WireGuard.Clear {
		rows = append(rows, family+" is not encrypted")
	}
	return rows
}

func someNodes(names []string) string { return plural.List(names, 5) }

// Summary returns the mode, and the number of tunnels if some are missing.
func (w *WireGuard) Summary() string {
	mode, encrypted, nodes := "switching off", 0, 0
	for _, d := range w.Devices {
		if !d.Draining {
			mode, encrypted, nodes = "on", encrypted+d.Encrypted, nodes+d.Nodes
		}
	}
	if w.Required {
		mode = "required"
	}
	if encrypted < nodes {
		return fmt.Sprintf("%s, %d of %d tunnels", mode, encrypted, nodes)
	}
	return mode
}

// rotateKeys serves POST of /wireguard/rotate.
func (s *Server) rotateKeys(w http.ResponseWriter, _ *http.Request) {
	if err := s.cfg.RotateKeys(); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	answer(w, s.cfg.Read())
}

// RotateKeys replaces the private WireGuard keys of the agent at socket, and returns its status. WireGuard is not nil.
func RotateKeys(ctx context.Context, socket string) (Status, error) {
	st := Status{WireGuard: &WireGuard{}}
	err := request(ctx, socket, http.MethodPost, "/wireguard/rotate", nil, &st)
	return st, err
}
