package supervisor

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// TCP states as /proc/net/tcp prints them (include/net/tcp_states.h).
const (
	tcpEstablished = "01"
	tcpListen      = "0A"
)

// socket is a TCP socket of the host's network namespace.
type socket struct{ local, remote netip.AddrPort }

// sockets returns the TCP sockets in one state. Connecting to a port instead would disturb a BGP daemon.
func sockets(state string) (out []socket, err error) {
	for _, name := range []string{"tcp", "tcp6"} {
		f, err := os.Open("/proc/thread-self/net/" + name)
		if name == "tcp6" && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan(); lines.Scan(); { // the first line has the headings
			fields := strings.Fields(lines.Text())
			if len(fields) > 3 && fields[3] == state {
				out = append(out, socket{parseSocketAddress(fields[1]), parseSocketAddress(fields[2])})
			} else if state == tcpListen {
				break // the kernel lists listeners first
			}
		}
		if err := errors.Join(lines.Err(), f.Close()); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// parseSocketAddress parses ADDRESS:PORT in hexadecimal. The address consists of 32-bit words in host byte order.
func parseSocketAddress(s string) netip.AddrPort {
	words, port, _ := strings.Cut(s, ":")
	b, _ := hex.DecodeString(words)
	for i := 0; i+4 <= len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}
	addr, _ := netip.AddrFromSlice(b)
	n, _ := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(addr.Unmap(), uint16(n))
}

// listeningOn reports whether the ports of Felix's health server and of BIRD have a listener.
func listeningOn(c takeover.Calico, bgpPort uint16) (felix, bgp bool, err error) {
	listeners, err := sockets(tcpListen)
	health := c.HealthAddress[strings.LastIndex(c.HealthAddress, ":")+1:]
	for _, s := range listeners {
		felix = felix || strconv.Itoa(int(s.local.Port())) == health
		bgp = bgp || !c.NoBGP && s.local.Port() == bgpPort
	}
	return felix, bgp, err
}
