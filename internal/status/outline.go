package status

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Outline is the summary of one node that `status --follow` and the fabric page display. It has no counters, so it
// changes only on events. Collections are maps so that a merge patch contains only the changed members.
type Outline struct {
	Node        string    `json:"node"`
	Version     string    `json:"version"`
	Started     time.Time `json:"started"`
	Ready       bool      `json:"ready"`
	Unreachable string    `json:"silent,omitempty"`   // error from querying the agent; the other fields are then stale
	Troubles    []Trouble `json:"troubles,omitempty"` // excludes sessions that are down, which are in Peers
	Problems    []string  `json:"problems,omitempty"` // objects that are not applied, at most 20

	Drain  *Drain                  `json:"drain,omitempty"`
	Blocks []netip.Prefix          `json:"blocks,omitempty"`
	Pods   map[netip.Addr]string   `json:"pods,omitempty"`  // NAMESPACE/POD
	Peers  map[netip.Addr]Neighbor `json:"peers,omitempty"` // excludes healthy mesh sessions
	Nodes  int                     `json:"nodes,omitempty"` // number of healthy mesh sessions
	// Services maps each advertised Service prefix to its Service names. The value is empty for a range.
	Services map[netip.Prefix]string `json:"services,omitempty"`
	Denied   map[string]DeniedFlow   `json:"denied,omitempty"` // the 50 newest flows, by DeniedFlow.key

	// Links has the only measurements. Follow limits the rate of their changes.
	Links LinkOutline `json:"links,omitzero"`

	// Fields are the rows of the Fields table that have OnPage set. Agents of older releases send none.
	Fields []Row `json:"fields,omitempty"`
}

// Neighbor is one BGP session.
type Neighbor struct {
	ASN      uint32    `json:"asn"`
	Resource string    `json:"resource,omitempty"` // the BGPPeer, or "mesh"
	State    string    `json:"state"`
	Since    time.Time `json:"since,omitzero"`
	Note     string    `json:"note,omitempty"` // why the session is down or degraded
}

// Severity ranks a Trouble.
type Severity int

// Severities in ascending order.
const (
	Drained Severity = 1 + iota
	Warned
	Failing
	SessionDown
	NotReady
)

// Trouble is one fault or warning of a node.
type Trouble struct {
	Severity Severity `json:"severity"`
	Text     string   `json:"text"`
}

// Troubles returns the node's faults and warnings, most severe first.
func (st *Status) Troubles() []Trouble {
	var out []Trouble
	add := func(s Severity, text string) {
		if text != "" {
			out = append(out, Trouble{s, text})
		}
	}
	switch n := st.Network; {
	case !st.Ready:
		add(NotReady, cmp.Or(st.NotReady, "not ready"))
	case n != nil && n.NotReady != "":
		add(NotReady, "the Node is not ready: "+n.NotReady)
	}
	down, why := 0, ""
	for i := range st.Peers {
		if p := &st.Peers[i]; p.State != "Established" {
			down++
			if note := peerNote(p); why == "" && note != "" {
				why = fmt.Sprintf(", including %s: %s", p.Address, note)
			}
		}
	}
	if down == 1 {
		why = strings.Replace(why, ", including ", ": ", 1)
	}
	if down > 0 {
		add(SessionDown, plural.Count(down, "BGP session is down", "BGP sessions are down")+why)
	} else if st.Ready && st.Network != nil {
		add(Failing, st.Network.Unavailable)
	}
	if n := st.Routes.ErrorCount + st.Routes.ConflictCount; n > 0 {
		add(Failing, fmt.Sprintf("%d routes are not in the kernel", n))
	}
	out = append(out, st.faults()...)
	for _, s := range st.Warnings {
		add(Warned, s)
	}
	if st.Drain != nil {
		add(Drained, "drained")
	}
	slices.SortStableFunc(out, func(a, b Trouble) int { return cmp.Compare(b.Severity, a.Severity) })
	return out
}

const (
	maxProblems = 20
	maxDenied   = 50
)

// OutlineOf summarizes a node's status. The caller sets Services, because Status has no Service names.
func OutlineOf(st *Status, d *Denied) Outline {
	out := Outline{
		Node: st.Node, Version: st.Version, Started: st.Started, Ready: st.Ready, Drain: st.Drain, Blocks: st.Blocks,
		Pods: map[netip.Addr]string{}, Peers: map[netip.Addr]Neighbor{}, Denied: map[string]DeniedFlow{},
	}
	out.Links = st.Links.outline()
	out.Fields = st.rows(func(f Field) bool { return f.OnPage })
	out.Troubles = slices.DeleteFunc(st.Troubles(), func(t Trouble) bool { return t.Severity == SessionDown || t.Severity == Drained })
	for _, p := range st.Problems {
		if len(out.Problems) < maxProblems && !p.Ignored {
			out.Problems = append(out.Problems, p.String())
		}
	}
	for i := range st.Endpoints {
		ep := &st.Endpoints[i]
		for _, a := range ep.Addresses {
			out.Pods[a] = strings.TrimPrefix(ep.Namespace+"/"+ep.Pod, "/")
		}
	}
	for i := range st.Peers {
		p := &st.Peers[i]
		n := Neighbor{ASN: p.ASN, Resource: p.Resource, State: p.State, Since: p.Since, Note: peerNote(p)}
		if p.Resource == "mesh" && p.State == "Established" && n.Note == "" {
			out.Nodes++
			continue
		}
		out.Peers[p.Address] = n
	}
	for i := range d.Flows[:min(len(d.Flows), maxDenied)] {
		f := d.Flows[i]
		out.Denied[f.key()] = f
	}
	return out
}

func peerNote(p *Peer) string {
	switch {
	case p.HeldBack != nil:
		return "held back: " + p.HeldBack.Reason
	case p.State != "Established":
		return p.Error
	case p.BFD != nil && p.BFD.State != "Up":
		return "BFD: " + cmp.Or(p.BFD.Error, "the session is "+p.BFD.State)
	}
	return ""
}

// key identifies the flow.
func (f *DeniedFlow) key() string {
	key := fmt.Sprintf("%s>%s/%s/%d", f.Source, f.Destination, f.Protocol, f.Port)
	if f.ICMPType != nil {
		key += fmt.Sprintf("/type%d", *f.ICMPType)
	}
	if f.Staged {
		key += "/staged"
	}
	return key
}

// ServiceNames returns the sorted, comma-separated names of Services that share an address.
func ServiceNames(ids []model.ServiceID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = id.Namespace + "/" + id.Name
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// FetchOutline returns the Outline of the agent at socket.
func FetchOutline(ctx context.Context, socket string) (o Outline, err error) {
	return o, ask(ctx, socket, "/outline", nil, &o)
}
