// Upstream defect: GoBGP v3.37.0, pkg/server/sockopt_linux.go, buildTcpMD5Sig cannot parse an address with a zone and
// sets the key for "::" instead, on the listener and on outgoing connections (osrg/gobgp#3369). pkg/server/server.go,
// addNeighbor only logs that a listener refused a key (osrg/gobgp#2221). Both leave the session unsigned. DeletePeer
// leaves the key on the listeners.
// Tests: bgp/gobgp.TestPassword_Slow, TestPasswordsOfOneAddress_Slow, TestListenerRefusesKey.

package erratum

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"golang.org/x/sys/unix"
)

// GoBGP has no hook between the creation of an outgoing socket and its first SYN, so that SYN is unsigned. A peer with
// the password drops it. The key is then set in SYN-SENT, and the kernel signs the retransmission after one second. A
// connection that was established without the key is reset before GoBGP uses it.

// signPoll is how often sockets in SYN-SENT are searched while a link-local peer with a password is in state Active.
const signPoll = 200 * time.Millisecond

// ConnectRetry returns the connect retry time for a peer, in seconds. GoBGP abandons a connection attempt one second
// before that time, and the signed SYN needs a second attempt.
func ConnectRetry(peer netip.Addr, password string, seconds uint64) uint64 {
	if needsSigning(peer, password) {
		return max(seconds, 3)
	}
	return seconds
}

func needsSigning(peer netip.Addr, password string) bool { return peer.Zone() != "" && password != "" }

// setListenerKey sets or deletes the listeners' key for a peer's address. s.mu is held.
func (s *Sessions) setListenerKey(peer netip.Addr) error {
	key, a := s.listenerKey(peer), peer.WithZone("")
	if key == s.keys[a] {
		return nil
	}
	s.keys[a] = key // also after an error: the caller's rollback must reach every listener
	if key == "" {
		delete(s.keys, a)
	}
	for fd := range s.listeners(a) {
		switch err := setKey(fd, a, key); {
		case errors.Is(err, unix.ENOMEM):
			return fmt.Errorf("cannot set the TCP MD5 password on the listener: %w; raise the sysctl net.core.optmem_max", err)
		case err != nil && key != "":
			return fmt.Errorf("cannot set the TCP MD5 password on the listener: %w; the kernel needs CONFIG_TCP_MD5SIG", err)
		}
	}
	return nil
}

// listenerKey returns the key for incoming connections from a peer's address. A listener has one key per address, for
// all links (TCP_MD5SIG_FLAG_IFINDEX takes only a VRF). If peers with one link-local address have different passwords,
// the key is random: the node accepts no connection from that address and opens these sessions itself.
func (s *Sessions) listenerKey(peer netip.Addr) string {
	if peer.Zone() == "" {
		if p := s.peers[peer]; p != nil {
			return p.password
		}
		return ""
	}
	key, found := "", false
	for a, p := range s.peers {
		if a.WithZone("") != peer.WithZone("") {
			continue
		}
		if found && p.password != key {
			return rand.Text()
		}
		key, found = p.password, true
	}
	return key
}

// setKey sets TCP_MD5SIG (RFC 2385) for an address without zone. An empty key deletes it.
func setKey(fd int, a netip.Addr, key string) error {
	sig := unix.TCPMD5Sig{Keylen: uint16(len(key))}
	copy(sig.Key[:], key)
	if a.Is4() {
		sig.Addr.Family = unix.AF_INET
		copy(sig.Addr.Data[2:], a.AsSlice()) // after the port
	} else {
		sig.Addr.Family = unix.AF_INET6
		copy(sig.Addr.Data[6:], a.AsSlice()) // after the port and the flow label
	}
	return unix.SetsockoptTCPMD5Sig(fd, unix.IPPROTO_TCP, unix.TCP_MD5SIG, &sig)
}

// startSigning is called when GoBGP starts to connect to a peer. s.mu is held.
func (s *Sessions) startSigning(a netip.Addr, p *peerState) {
	if s.signing || !needsSigning(a, p.password) {
		return
	}
	s.signing = true
	go func() {
		for s.signDials() {
			time.Sleep(signPoll)
		}
	}()
}

// signDials sets the keys of the outgoing sockets in SYN-SENT. It reports whether GoBGP may open more of them.
func (s *Sessions) signDials() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signing = false
	for a, p := range s.peers {
		if !needsSigning(a, p.password) || p.state != bgp.BGP_FSM_ACTIVE.String() {
			continue
		}
		s.signing = true
		for fd, accepted := range s.connections(quickScan, a, p) {
			// The second check proves that the handshake had not completed before the key was set.
			if !accepted && synSent(fd) && setKey(fd, a.WithZone(""), p.password) == nil && synSent(fd) {
				p.signed = cookie(fd)
			}
		}
	}
	return s.signing
}

// closeUnsigned resets the outgoing connections to a peer that were established without its key. s.mu is held.
func (s *Sessions) closeUnsigned(a netip.Addr, p *peerState) {
	if !needsSigning(a, p.password) {
		return
	}
	for fd, accepted := range s.connections(fullScan, a, p) {
		if accepted || p.signed != 0 && cookie(fd) == p.signed {
			continue
		}
		if !synSent(fd) {
			s.logRejected(a, "the peer accepts connections without a password; set the same password on both sides")
		}
		abort(fd)
	}
}

func synSent(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.State == unix.BPF_TCP_SYN_SENT
}

// cookie returns the kernel's unique number of a socket, or 0.
func cookie(fd int) uint64 {
	c, _ := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	return c
}
