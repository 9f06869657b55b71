package capture

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/owned"
)

// HeartbeatTimeout is the time after the last Heartbeat at which answers bypass the queue. The flag bypass alone would
// let a frozen agent stop DNS. musl repeats a query after 2.5 s, and glibc after 5 s.
const HeartbeatTimeout = 2 * time.Second

var heartbeatTarget = netip.MustParseAddrPort("127.72.0.53:7179")

// Heartbeat activates the rules for HeartbeatTimeout. It fails if the table is missing.
//
// It sends a packet of each protocol on loopback. A transaction instead would make iptables-nft of other programs repeat
// its work.
func Heartbeat() error {
	err := send(unix.SOCK_STREAM)
	if err == nil || errors.Is(err, unix.EINPROGRESS) {
		err = send(unix.SOCK_DGRAM)
	}
	switch {
	case errors.Is(err, unix.EPERM): // the rule drops the packet
		return nil
	case err == nil:
		return fmt.Errorf("%s is missing", owned.DNS)
	}
	return fmt.Errorf("heartbeat to %s: %w", heartbeatTarget, err)
}

// send sends one SYN or one datagram.
func send(typ int) error {
	fd, err := unix.Socket(unix.AF_INET, typ|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	to := &unix.SockaddrInet4{Addr: heartbeatTarget.Addr().As4(), Port: int(heartbeatTarget.Port())}
	if typ == unix.SOCK_STREAM {
		return unix.Connect(fd, to)
	}
	return unix.Sendto(fd, nil, 0, to)
}

// deactivate ends the effect of the last Heartbeat. It does nothing without the table.
func deactivate(ctx context.Context) {
	_ = owned.DNS.ClearRecent(ctx, setAlive)
}
