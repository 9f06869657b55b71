package differential

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/bgpwire"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// deviations has the samples that a reference handles in another way than a node, and the reference's behaviour.
var deviations = map[string]map[string]string{
	"bird": {"AGGREGATOR with AS 0": "re-advertises it, against RFC 7607"},
	"frr": { // 8.4
		"SRv6 service": "removes the attribute",
		"Prefix-SID with a label index and an unknown TLV": "removes the attribute",
		"IPv6 route target":                        "removes the attribute",
		"attributes that fill the message":         "removes the attribute",
		"PMSI tunnel":                              "changes the attribute",
		"tunnel encapsulation":                     "withdraws the route",
		"tunnel encapsulation that is too short":   "withdraws the route",
		"ORIGINATOR_ID and CLUSTER_LIST over eBGP": "withdraws the route",
		"SRv6 service with an unknown sub-TLV":     "loses the session's routes",
		"Prefix-SID of zeros":                      "loses the session's routes",
		"PMSI tunnel that is too short":            "loses the session's routes",
		"repeated communities":                     "loses the session's routes",
		"unassigned well-known attribute":          "loses the session's routes",
	},
}

// TestUnusualAttributes_Slow sends bgpwire.Samples to both nodes in place of peer 1. It compares their FIBs, and the routes that
// they advertise to peer 2.
func TestUnusualAttributes_Slow(t *testing.T) {
	t.Setenv(binVar, *binFlag)
	var running sync.WaitGroup
	for reference, skipped := range deviations {
		running.Go(func() {
			t.Run(reference, func(t *testing.T) {
				top := topology{Name: "attributes-" + reference, FRR: reference == "frr", Transit: true, Peers: []peer{{N: 1, AS: bgpwire.SampleAS}, {N: 2, AS: 65002}}}
				compareSamples(t, newPair(t, top, state{map[pathKey]attributes{}, map[netip.Prefix]bool{}, map[int]kind{}}), skipped)
			})
		})
	}
	running.Wait()
}

func compareSamples(t *testing.T, p *pair, skipped map[string]string) {
	if err := p.inject(t.Context(), t, event{kind: shutdown, pathKey: pathKey{peer: 1}}); err != nil {
		t.Fatal(err)
	}
	hop := netip.MustParseAddr(families[0].onLink(1, 1))
	both := io.MultiWriter(p.causeway.connect(t, hop), p.reference.connect(t, hop))
	// The samples replace routes, so that a withdrawal differs from an ignored UPDATE.
	for round := range 2 {
		var messages []byte
		for i, s := range bgpwire.Samples {
			if skipped[s.Name] == "" {
				messages = append(messages, bgpwire.Route(prefixf("203.0.113.%d/32", i), bgpwire.SampleAS, hop, s.Attributes[:round*len(s.Attributes)]...)...)
			}
		}
		marker := prefixf("100.65.0.%d/32", round)
		if _, err := both.Write(append(messages, bgpwire.Route(marker, bgpwire.SampleAS, hop)...)); err != nil {
			t.Fatal(err)
		}
		scenario.Eventually(t, time.Minute, "equal routes; 203.0.113.N is sample N", func() error {
			for _, s := range p.sides() {
				if v, err := s.read(p.topology, p.state); err != nil || v[entry{0, marker}] == nil || v[entry{2, marker}] == nil {
					return errors.Join(fmt.Errorf("%s has not re-advertised %s", s.node, marker), err)
				}
			}
			return p.checkEqual()
		})
	}
}

// connect opens the session of peer 1.
func (s *side) connect(t *testing.T, id netip.Addr) (conn net.Conn) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "a session with "+s.node.Name(), func() error {
		err := s.host(1).Do(func() (err error) {
			conn, err = net.DialTimeout("tcp", families[0].onLink(1, 11)+":179", time.Second)
			return err
		})
		if err != nil {
			return err
		}
		if err = establish(conn, id); err != nil {
			conn.Close()
		}
		return err
	})
	t.Cleanup(func() { conn.Close() })
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	return conn
}

// establish returns when the node has sent its first UPDATE. FRR 8.4 sometimes closes an accepted session directly
// after the KEEPALIVE.
func establish(conn net.Conn, id netip.Addr) error {
	if err := conn.SetReadDeadline(time.Now().Add(lab.Slow(20 * time.Second))); err != nil {
		return err
	}
	open := bgpwire.Open(bgpwire.SampleAS, 90, id, bgpwire.IPv4Unicast, bgpwire.FourOctetAS(bgpwire.SampleAS))
	if err := bgpwire.Establish(conn, open); err != nil {
		return err
	}
	for {
		message, err := bgpwire.Read(conn)
		if err != nil {
			return fmt.Errorf("waiting for the first UPDATE: %w", err)
		}
		if bgpwire.Kind(message) == bgpwire.TypeUpdate {
			return conn.SetReadDeadline(time.Time{})
		}
	}
}
