package gobgp

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc/metadata"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
)

// Status is what the reconciler says about the speaker and its sessions.
type Status struct {
	Wanted    bool         `json:"wanted"` // a speaker is desired
	Running   bool         `json:"running"`
	PID       int          `json:"pid,omitempty"`
	Since     time.Time    `json:"since,omitzero"`   // start of the present life
	Synced    bool         `json:"synced"`           // the table is complete since then
	Changed   time.Time    `json:"changed,omitzero"` // when the desired state did last
	ASN       uint32       `json:"asn,omitempty"`
	RouterID  netip.Addr   `json:"routerID,omitzero"`
	Restarts  int          `json:"restarts"` // unasked deaths of the process
	LastDeath string       `json:"lastDeath,omitempty"`
	DiedAt    time.Time    `json:"diedAt,omitzero"`
	Error     string       `json:"error,omitempty"` // why the desired state is not reached
	Adverts   []bgp.Advert `json:"adverts,omitempty"`
	// Marked is since when all that is announced carries the marks of a graceful shutdown.
	Marked time.Time    `json:"marked,omitzero"`
	Peers  []PeerStatus `json:"peers,omitempty"` // by address
	// LastSession is when a session with a node or a router last ended, or when the agent started.
	LastSession time.Time `json:"lastSession,omitzero"`
}

// PeerStatus is one desired session.
type PeerStatus struct {
	Addr     netip.Addr `json:"address"`
	Port     uint16     `json:"port"`
	ASN      uint32     `json:"asn"`
	LocalASN uint32     `json:"localASN"`
	Mesh     bool       `json:"mesh,omitempty"`
	Resource string     `json:"resource,omitempty"` // BGPPeer
	Node     string     `json:"node,omitempty"`
	Workload string     `json:"workload,omitempty"` // "namespace/name"
	// State is RFC 4271's, "Established" and so on; "HeldBack" while the peer is kept away
	// since the speaker died of it, "Waiting" until it is its turn to be added.
	State string    `json:"state"`
	Since time.Time `json:"since,omitzero"` // of the state
	Flaps int       `json:"flaps"`          // ends of an established session in this life
	// Counts of routes: received, accepted, and written to the socket. They are read when the status is.
	Received   uint64    `json:"received"`
	Accepted   uint64    `json:"accepted"`
	Advertised uint64    `json:"advertised"`
	EndOfRIB   bool      `json:"endOfRIB"` // received in the present session
	HeldBack   time.Time `json:"heldBackUntil,omitzero"`
	HeldReason string    `json:"heldBackReason,omitempty"`
	Deaths     int       `json:"deaths,omitempty"` // of the speaker, laid to this peer
	LastError  string    `json:"lastError,omitempty"`
	Why        string    `json:"why,omitempty"` // there is no session
	// DownSince is the end of the last session, or the start of the attempts. It is zero while the session is established.
	DownSince time.Time `json:"downSince,omitzero"`
	// Malformed describes the peer's routes that are treated as withdrawn (RFC 7606). It is read with the counts.
	Malformed string `json:"malformed,omitempty"`
	// Unsendable names the routes for the peer that fit no UPDATE. It is read with the counts.
	Unsendable string `json:"unsendable,omitempty"`
	// CountedAt is the time of the counts, if the speaker has not responded to the last request for them.
	CountedAt time.Time `json:"countedAt,omitzero"`
}

type counts struct {
	received, accepted, advertised uint64
	malformed, unsendable          string
}

// Status describes the present state. It asks the speaker for its counts, at most once a second,
// and waits for the answer no longer than a second.
func (r *Reconciler) Status() Status {
	r.mu.Lock()
	l := r.life
	r.mu.Unlock()
	if l != nil {
		l.refreshCounts()
	}
	return r.Glance()
}

// Glance is Status with the counts as they were when Status was called last: it asks the
// speaker nothing.
func (r *Reconciler) Glance() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := Status{Wanted: r.want != nil, Restarts: r.restarts, LastDeath: r.death, DiedAt: r.diedAt, LastSession: r.lastSession}
	if r.err != nil {
		s.Error = r.err.Error()
	}
	if r.want == nil {
		return s
	}
	s.ASN, s.RouterID, s.Adverts, s.Changed = r.want.ASN, r.want.RouterID, slices.Clone(r.want.Adverts), r.wantedAt
	l := r.life
	if l != nil {
		s.Running, s.Since = true, l.started
		if p, ok := l.inst.(interface{ PID() int }); ok {
			s.PID = p.PID()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		s.Synced, s.Marked = l.synced, l.marked
	}
	now := time.Now()
	for _, p := range r.want.Peers {
		s.Peers = append(s.Peers, r.peerStatus(l, p, now))
	}
	return s
}

// peerStatus is called with r.mu and, when there is a life, with its mu.
func (r *Reconciler) peerStatus(l *life, p bgp.Peer, now time.Time) PeerStatus {
	s := PeerStatus{
		Addr: p.Addr, Port: p.Port, ASN: p.ASN, LocalASN: p.LocalASN,
		Mesh: p.Mesh, Resource: p.Resource, Node: p.Node, Workload: p.Workload, State: "Waiting",
	}
	if x := r.suspects[p.Addr]; x != nil {
		s.Deaths = x.deaths
	}
	if l != nil {
		if x := l.sessions[p.Addr]; x != nil {
			s.State, s.Since, s.Flaps, s.EndOfRIB = stateName(x.state), x.since, x.flaps, x.eor()
			s.ASN = cmp.Or(s.ASN, x.asn)
			if x.state != api.PeerState_ESTABLISHED {
				s.Why = downReason(l.inst, &p, x, now)
				s.DownSince = x.downSince
			}
		}
		c := l.counts[p.Addr]
		s.Received, s.Accepted, s.Malformed = c.received, c.accepted, c.malformed
		// The counts can be older than the session.
		if x := l.sessions[p.Addr]; x.up() && l.countedAt.After(x.since) {
			s.Advertised = c.advertised
			s.Unsendable = c.unsendable
		}
		if l.countsOld {
			s.CountedAt = cmp.Or(l.countedAt, l.started)
		}
		if err := l.failures[p.Addr]; err != nil {
			s.LastError = err.Error()
		}
	}
	if until, reason, held := r.suspects.held(p.Addr, now); held {
		s.State, s.HeldBack, s.HeldReason = "HeldBack", until, reason
	}
	return s
}

func stateName(s api.PeerState_SessionState) string {
	switch s {
	case api.PeerState_IDLE:
		return "Idle"
	case api.PeerState_CONNECT:
		return "Connect"
	case api.PeerState_ACTIVE:
		return "Active"
	case api.PeerState_OPENSENT:
		return "OpenSent"
	case api.PeerState_OPENCONFIRM:
		return "OpenConfirm"
	case api.PeerState_ESTABLISHED:
		return "Established"
	}
	return "Waiting"
}

// refreshCounts reads the counts of every session, unless a read has just ended. Concurrent callers wait for one read.
func (l *life) refreshCounts() {
	l.counting.Lock()
	defer l.counting.Unlock()
	if time.Since(l.countsAt) < time.Second {
		return
	}
	start := time.Now()
	got, err := l.readCounts()
	l.countsAt = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countsOld = err != nil
	if err == nil {
		l.counts = got
		l.countedAt = start
	}
}

func (l *life) readCounts() (map[netip.Addr]counts, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, child.MalformedKey, "1", erratum.UnsendableKey, "1")
	var peers []*api.Peer
	s, err := l.client.ListPeer(ctx, &api.ListPeerRequest{})
	err = list(s, err, func(x *api.ListPeerResponse) { peers = append(peers, x.Peer) })
	if err != nil {
		return nil, err
	}
	malformed := textByPeer(s.Trailer().Get(child.MalformedKey))
	unsendable := textByPeer(s.Trailer().Get(erratum.UnsendableKey))
	got := map[netip.Addr]counts{}
	for _, p := range peers {
		a, err := netip.ParseAddr(p.GetState().GetNeighborAddress())
		if err != nil {
			continue
		}
		a = a.Unmap()
		c := counts{malformed: malformed[a.String()], unsendable: unsendable[a.String()]}
		for _, f := range p.AfiSafis {
			c.received += f.GetState().GetReceived()
			c.accepted += f.GetState().GetAccepted()
			c.advertised += f.GetState().GetAdvertised() // erratum/adjribout.go
		}
		got[a] = c
	}
	return got, nil
}

// textByPeer splits the values of a trailer, each of which is a peer's address, a space and a text.
func textByPeer(values []string) map[string]string {
	out := map[string]string{}
	for _, v := range values {
		peer, text, _ := strings.Cut(v, " ")
		out[peer] = text
	}
	return out
}
