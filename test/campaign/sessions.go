package campaign

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/test/lab"
)

const bgpPort = 179

// freeze stops a speaker that is about to be killed. It returns the age of the speaker's oldest session that is
// established and has not carried its routes yet, or 0. The kernel counts the messages: GoBGP sends each in one segment.
func freeze(h *host, speaker *os.Process) (silent time.Duration, err error) {
	if err := ignoreExited(speaker.Signal(syscall.SIGSTOP)); err != nil {
		return 0, err
	}
	err = h.node.Do(func() error {
		for _, family := range []uint8{syscall.AF_INET, syscall.AF_INET6} {
			sockets, err := netlink.SocketDiagTCPInfo(family)
			if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
				return err
			}
			for _, s := range sockets {
				id := s.InetDiagMsg.ID
				if s.TCPInfo == nil || id.Destination.IsLoopback() || id.SourcePort != bgpPort && id.DestinationPort != bgpPort {
					continue
				}
				// Two segments are OPEN and KEEPALIVE. A third is the first UPDATE. Further own routes follow it at once, but
				// End-of-RIB may be deferred.
				segments := s.TCPInfo.Data_segs_out
				age := time.Duration(s.TCPInfo.Last_data_sent+1) * time.Millisecond
				incomplete := segments == 2 || segments == 3 && age < lab.Slow(firstUpdateTime)
				if s.InetDiagMsg.State == netlink.TCP_ESTABLISHED && incomplete {
					silent = max(silent, age)
				}
			}
		}
		return nil
	})
	return silent, err
}
