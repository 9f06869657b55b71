package fabric

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// meshed returns a State of nodes in a full mesh, without rack labels.
func meshed(names ...string) *State {
	s := NewState("rack")
	var nodes []fleet.Node
	for i, name := range names {
		address := netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}).String() + "/24"
		nodes = append(nodes, fleet.Node{ObjectMeta: &metav1.ObjectMeta{Name: name, Annotations: map[string]string{"projectcalico.org/IPv4Address": address}}})
	}
	s.setNodes(nodes, nil)
	return s
}

func down(peers ...string) *status.Outline {
	o := &status.Outline{Ready: true, Peers: map[netip.Addr]status.Neighbor{}}
	for _, p := range peers {
		o.Peers[netip.MustParseAddr(p)] = status.Neighbor{Resource: "mesh", State: "Active"}
	}
	return o
}

// TestTroubles checks that each cause is listed once with its nodes, most severe first.
func TestTroubles(t *testing.T) {
	s := meshed("a", "b", "c", "d")
	s.setOutline("a", down("192.0.2.2"))
	s.setOutline("c", down("192.0.2.2"))
	b := down("192.0.2.1", "192.0.2.3", "192.0.2.4")
	b.Troubles = []status.Trouble{{Severity: status.Warned, Text: "the disk is full"}}
	s.setOutline("b", b)
	d := down("192.0.2.2")
	d.Troubles = b.Troubles
	s.setOutline("d", d)
	want := []Trouble{{status.SessionDown, "No BGP session with 3 other nodes", []string{"b"}, []string{"BGP state Active"}, nil}, {status.Warned, "the disk is full", []string{"b", "d"}, nil, nil}}
	same := func(a, b Trouble) bool {
		return a.Severity == b.Severity && a.Text == b.Text && slices.Equal(a.Nodes, b.Nodes) && slices.Equal(a.Reasons, b.Reasons)
	}
	if got := s.flush().Troubles; !slices.EqualFunc(got, want, same) {
		t.Errorf("troubles are %v, want %v", got, want)
	}
	s.setUnreachable("b", errors.New("the node has no agent pod"))
	u := s.flush()
	if want := []Trouble{{Silent, "No answer: the node has no agent pod", []string{"b"}, nil, nil}, {status.Warned, "the disk is full", []string{"d"}, nil, nil}}; !slices.EqualFunc(u.Troubles, want, same) {
		t.Errorf("troubles are %v, want %v", u.Troubles, want)
	}
	if len(u.Nodes) != 1 || u.Nodes[0].Name != "b" || u.Nodes[0].Severity != Silent || u.Nodes[0].Rack != "192.0.2.0/24" {
		t.Errorf("the update for b has %+v", u.Nodes)
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		s.setOutline(name, &status.Outline{Ready: true})
	}
	if u := s.flush(); u.Troubles == nil || len(u.Troubles) > 0 {
		t.Errorf("in a healthy cluster the troubles are %#v", u.Troubles)
	}
	if u := s.flush(); u.Troubles != nil || u.Nodes != nil || u.Log != nil {
		t.Errorf("update without a change: %+v", u)
	}
}

// TestRacks checks that a rack is named by the label, otherwise by the routers.
func TestRacks(t *testing.T) {
	s := meshed("a", "b")
	o := &status.Outline{Peers: map[netip.Addr]status.Neighbor{}}
	for _, a := range []string{"192.0.2.253", "192.0.2.254", "fe80::1"} {
		o.Peers[netip.MustParseAddr(a)] = status.Neighbor{Resource: "tor", State: "Active"}
	}
	o.Peers[netip.MustParseAddr("192.0.2.2")] = status.Neighbor{Resource: "reflector", State: "Active"} // a node is not a router
	s.setOutline("a", o)
	s.nodes["b"].labels = map[string]string{"rack": "r7"}
	s.setOutline("b", o)
	if u := s.snapshot(); u.Nodes[0].Rack != "routers 192.0.2.253, 192.0.2.254" || u.Nodes[1].Rack != "r7" {
		t.Errorf("the racks are %q and %q", u.Nodes[0].Rack, u.Nodes[1].Rack)
	}
}

// TestFollowed checks that agents are streamed only while a client is connected, and that older agents are polled.
func TestFollowed(t *testing.T) { followAll(t) }

// TestStreamsAreClosed_Slow waits for the time that streams stay open after the last client.
func TestStreamsAreClosed_Slow(t *testing.T) {
	open := followAll(t)
	poll.Until(t, "all streams are closed", func() bool { return open() == 0 })
}

// followAll subscribes until all nodes have reported. open returns the number of open streams.
func followAll(t *testing.T) (open func() int) {
	w := newWorld(1, 3)
	follow := w.Follow
	w.Follow = func(ctx context.Context, node string, send func(string)) error {
		if node == "n2" {
			return errors.New("unknown flag: --follow")
		}
		return follow(ctx, node, send)
	}
	w.Run = func(_ context.Context, node string, args []string) (string, error) {
		if node != "n2" || len(args) != 2 || args[1] != "status" {
			return "", errors.New("unknown command")
		}
		text, err := json.Marshal(status.Status{Node: node, Ready: true, Version: "old"})
		return string(text), err
	}
	s, _ := serve(t, w)
	c, state := s.subscribe()
	poll.Until(t, "all nodes answer", func() bool {
		nodes := state.snapshot().Nodes
		return len(nodes) == 3 && !slices.ContainsFunc(nodes, func(n Node) bool { return n.Waiting || n.Silent != "" }) && nodes[1].Version == "old" && nodes[0].Pods > 0
	})
	open = func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.open
	}
	if n := open(); n != 2 {
		t.Errorf("%d agents are followed, want 2", n)
	}
	s.unsubscribe(c)
	return open
}

var poll = sandbox.Wait{Timeout: 5 * time.Minute, Interval: 10 * time.Millisecond}

// TestDeniedName checks that the page has a denied flow's DNS name, cause and remedy, and explains its address.
func TestDeniedName(t *testing.T) {
	f := status.DeniedFlow{Source: netip.MustParseAddr("10.0.0.1"), Destination: netip.MustParseAddr("198.51.100.1"), Why: "no rule", Last: time.Now()}
	f.SetDNS(&explain.DNS{Resolutions: domain.Resolutions{{Chain: "api.example.org cdn.test"}}, Text: "it expired", Remedy: "raise dnsExtraTTL"})
	s := meshed("a")
	s.setOutline("a", &status.Outline{Denied: map[string]status.DeniedFlow{"flow": f}})
	got := s.flush().Flows
	if len(got) != 1 || got[0].To != "api.example.org" || got[0].Ask != "10.0.0.1 198.51.100.1" || got[0].Why != f.Why+". Remedy: raise dnsExtraTTL" {
		t.Errorf("%+v", got)
	}
}
