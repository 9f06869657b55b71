package child

import (
	"log/slog"
	"sync"
	"time"
)

// Refusal is a NOTIFICATION (RFC 4271, section 4.5), which ends a session or keeps it from coming up. GoBGP tells of it in
// its log alone.
type Refusal struct {
	At   time.Time
	Sent bool   // by this node; otherwise by the peer
	Text string // this node's reason, or the shutdown communication (RFC 9003)
	// Code and Subcode are 0 if this node rejected a connection without a NOTIFICATION.
	Code, Subcode uint8
}

// refusals are the last ones, by peer.
type refusals struct {
	mu   sync.Mutex
	last map[string]Refusal
}

// mostRefusals bounds how many peers have one: any address may try.
const mostRefusals = 10_000

// note takes a line of the log (fsm.go and server.go of GoBGP's pkg/server, and bgp/gobgp/erratum).
func (r *refusals) note(rec slog.Record) {
	switch rec.Message {
	case "sent notification", "received notification", "connection rejected":
	default:
		return
	}
	out, peer := Refusal{At: rec.Time, Sent: rec.Message != "received notification"}, ""
	rec.Attrs(func(a slog.Attr) bool {
		number, _ := a.Value.Any().(int64)
		switch a.Key {
		case "peer":
			peer = a.Value.String()
		case "reason", "communicated-reason":
			out.Text = a.Value.String()
		case "code":
			out.Code = uint8(number)
		case "subcode":
			out.Subcode = uint8(number)
		}
		return true
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil || len(r.last) >= mostRefusals {
		r.last = map[string]Refusal{}
	}
	r.last[peer] = out
}

// Refusal returns the last NOTIFICATION of a session in this life; its time is zero if there was none.
func (i *Instance) Refusal(peer string) Refusal {
	i.refusals.mu.Lock()
	defer i.refusals.mu.Unlock()
	return i.refusals.last[peer]
}
