package erratum

import (
	"encoding/binary"
	"errors"
	"iter"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// GoBGP does not export its sockets, and the speaker cannot read /proc. The session corrections find them by trying
// the process's file descriptors.

// scan is the number of consecutive closed descriptors after which a search stops.
type scan int

const (
	// quickScan can miss a socket after many others were closed.
	quickScan scan = 64
	// fullScan tries every descriptor that the speaker's RLIMIT_NOFILE allows. Security checks use it.
	fullScan scan = 16384
)

// sockets yields a duplicate descriptor of each socket that matches, and closes it afterwards. The duplicate is matched
// again, because GoBGP can close a descriptor and reuse its number at any time. Each socket is yielded once: the caller
// may keep another duplicate, which the search finds later.
func sockets(depth scan, match func(fd int) bool) iter.Seq[int] {
	return func(each func(int) bool) {
		seen := map[uint64]bool{}
		yield := func(fd int) bool {
			c := cookie(fd)
			if c != 0 && seen[c] {
				return true
			}
			seen[c] = true
			return each(fd)
		}
		for fd, closed := 0, 0; closed < int(depth); fd++ {
			protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
			if closed++; !errors.Is(err, unix.EBADF) {
				closed = 0
			}
			if err != nil || protocol != unix.IPPROTO_TCP || !match(fd) {
				continue
			}
			dup, err := duplicate(fd)
			if err != nil { // out of descriptors: a security check must still see the socket
				if match(fd) && !yield(fd) {
					return
				}
				continue
			}
			more := !match(dup) || yield(dup)
			_ = unix.Close(dup)
			if !more {
				return
			}
		}
	}
}

func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

// listeners yields the BGP listeners of the address's family. s.mu is held.
func (s *Sessions) listeners(a netip.Addr) iter.Seq[int] {
	return sockets(quickScan, func(fd int) bool { // they were opened first, so no gap precedes them
		listening, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		local := localAddr(fd)
		return err == nil && listening != 0 && local.Port() == s.port && local.Addr().Is4() == a.Is4()
	})
}

// connections yields the sockets that are connected or connecting to a peer, and whether the peer opened them. s.mu is
// held.
func (s *Sessions) connections(depth scan, a netip.Addr, p *peerState) iter.Seq2[int, bool] {
	match := func(fd int) bool {
		remote := remoteAddr(fd, a.Is4())
		if remote.Addr() != a.WithZone("") || remote.Port() != p.port && localAddr(fd).Port() != s.port {
			return false
		}
		if shutDown(fd) {
			return false
		}
		// A socket on an unknown link counts for this peer: the link may have been renamed.
		link, _ := unix.GetsockoptString(fd, unix.SOL_SOCKET, unix.SO_BINDTODEVICE)
		other := a.WithZone(link)
		return other == a || s.peers[other] == nil
	}
	return func(yield func(int, bool) bool) {
		for fd := range sockets(depth, match) {
			if !yield(fd, localAddr(fd).Port() == s.port) {
				return
			}
		}
	}
}

// shutDown reports whether the speaker has ended the socket's session, and only waits for the peer to close it.
func shutDown(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && (info.State == unix.BPF_TCP_FIN_WAIT1 || info.State == unix.BPF_TCP_FIN_WAIT2)
}

func localAddr(fd int) netip.AddrPort {
	switch sa, _ := unix.Getsockname(fd); sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr), uint16(sa.Port))
	}
	return netip.AddrPort{}
}

// remoteAddr uses SO_PEERNAME, which unlike getpeername(2) also works in SYN-SENT and after a reset.
func remoteAddr(fd int, v4 bool) netip.AddrPort {
	family, size, from, to := uint16(unix.AF_INET6), unix.SizeofSockaddrInet6, 8, 24
	if v4 {
		family, size, from, to = unix.AF_INET, unix.SizeofSockaddrInet4, 4, 8
	}
	sa := getsockopt(fd, unix.SOL_SOCKET, unix.SO_PEERNAME, size)
	if len(sa) != size || binary.NativeEndian.Uint16(sa) != family {
		return netip.AddrPort{}
	}
	a, _ := netip.AddrFromSlice(sa[from:to])
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(sa[2:]))
}

// getsockopt returns an option of up to size bytes, or nil after an error.
func getsockopt(fd, level, name, size int) []byte {
	value, n := make([]byte, size), uint32(size)
	if _, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(name),
		uintptr(unsafe.Pointer(&value[0])), uintptr(unsafe.Pointer(&n)), 0); errno != 0 {
		return nil
	}
	return value[:n]
}

// abort resets a connection and discards the data that it has received (connect(2), AF_UNSPEC). After shutdown(2) GoBGP
// could still read that data.
func abort(fd int) {
	sa := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	if _, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&sa)), unsafe.Sizeof(sa)); errno != 0 {
		_ = unix.Shutdown(fd, unix.SHUT_RDWR)
	}
}
