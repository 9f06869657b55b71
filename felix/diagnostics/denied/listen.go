package denied

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The messages and attributes of include/uapi/linux/netfilter/nfnetlink_log.h.
const (
	subsystem = 4 // NFNL_SUBSYS_ULOG
	msgPacket = 0
	msgConfig = 1

	cfgCommand = 1
	cfgMode    = 2
	cfgTimeout = 4
	cfgFlags   = 6

	attrIn         = 4
	attrOut        = 5
	attrPayload    = 9
	attrPrefix     = 10
	attrConnection = 18
)

// ErrUnsupported is returned if the kernel has no nfnetlink_log (NFLOG).
var ErrUnsupported = errors.New("denied packets cannot be logged: the kernel lacks nfnetlink_log (NFLOG)")

// Listener receives denied packets from NFLOG and adds them to a Log.
type Listener struct {
	log    *slog.Logger
	to     *Log
	within func(func() error) error
	names  map[int]string // interface names by index
	number uint16         // nfnetlink subsystem ID; tests change it

	observing sync.Mutex
	observer  func(trace.Denial)
}

// NewListener returns a Listener. within runs its argument in the host's network namespace; nil means the current one.
func NewListener(log *slog.Logger, to *Log, within func(func() error) error) *Listener {
	if within == nil {
		within = func(f func() error) error { return f() }
	}
	return &Listener{log: log.With("reconciler", "denied"), to: to, within: within, names: map[int]string{}, number: subsystem}
}

func (l *Listener) String() string { return "denied" }

// Supported reports whether the kernel has NFLOG. NFLOG rules are programmed only if it does.
func (l *Listener) Supported() bool {
	s, err := l.bind()
	s.Close()
	unsupported := errors.Is(err, ErrUnsupported)
	if unsupported {
		l.set(err)
		l.log.Warn("causewayctl denied is unavailable", "error", err)
	}
	return !unsupported
}

// retryInterval is the delay before binding again, for example if another process has the NFLOG group.
const retryInterval = 5 * time.Second

// Run listens until ctx is cancelled.
func (l *Listener) Run(ctx context.Context) error {
	lastErr := ""
	for {
		err := l.listen(ctx)
		if ctx.Err() != nil {
			return nil
		}
		l.set(err)
		if errors.Is(err, ErrUnsupported) {
			<-ctx.Done()
			return nil
		}
		if s := fmt.Sprint(err); s != lastErr {
			lastErr = s
			l.log.Warn("cannot receive denied packets from NFLOG; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryInterval):
		}
	}
}

func (l *Listener) set(err error) {
	l.to.mu.Lock()
	defer l.to.mu.Unlock()
	l.to.listenErr = err
}

// listen receives packets until an error occurs or ctx is cancelled.
func (l *Listener) listen(ctx context.Context) error {
	s, err := l.bind()
	if err != nil {
		return err
	}
	l.set(nil)
	file := os.NewFile(uintptr(s.FD), "nfnetlink_log") // the runtime poller waits without blocking a thread
	defer file.Close()
	defer context.AfterFunc(ctx, func() { _ = file.SetReadDeadline(time.Now()) })()
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	for {
		var failed error
		err := raw.Read(func(uintptr) bool {
			failed = s.Receive(func(m nlmsg.Message) error {
				l.handle(m)
				return nil
			})
			return !errors.Is(failed, unix.EAGAIN)
		})
		// ENOBUFS means that the socket buffer overflowed. The loss is acceptable, because packets are sampled anyway.
		if err == nil && !errors.Is(failed, unix.ENOBUFS) {
			err = failed
		}
		if err != nil {
			return err
		}
	}
}

// batchTime is the longest time for which the kernel batches packets.
const batchTime = 500 * time.Millisecond

// bind opens a socket that is bound to our NFLOG group.
func (l *Listener) bind() (s *nlmsg.Socket, err error) {
	err = l.within(func() (err error) {
		s, err = nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Send: 1 << 12, Receive: 1 << 18, Read: 1 << 16})
		return err
	})
	if err != nil {
		return nil, err
	}
	var e nlmsg.Encoder
	at := l.beginConfig(&e)
	e.Bytes(cfgCommand, 1)                // NFULNL_CFG_CMD_BIND
	e.Bytes(cfgMode, 0, 0, 0, snap, 2, 0) // NFULNL_COPY_PACKET
	e.Big32(cfgTimeout, uint32(batchTime/(10*time.Millisecond)))
	e.End(at)
	e.RequestAck(at)
	if err = s.Send(e.Buf); err == nil {
		err = s.Receive(func(m nlmsg.Message) error {
			if errno := m.Errno(); m.Type == unix.NLMSG_ERROR && errno != 0 {
				return errno
			}
			return nil
		})
	}
	if err == nil {
		// The packet's connection has the address before DNAT. A kernel without this flag responds with an error, which
		// handle ignores.
		at = l.beginConfig(&e)
		e.Big16(cfgFlags, 4) // NFULNL_CFG_F_CONNTRACK
		e.End(at)
		err = s.Send(e.Buf[at:])
	}
	if err == nil {
		return s, nil
	}
	s.Close()
	switch {
	case errors.Is(err, unix.EINVAL): // no such subsystem (nfnetlink_rcv_msg in net/netfilter/nfnetlink.c)
		err = ErrUnsupported
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EBUSY):
		err = fmt.Errorf("another process is bound to NFLOG group %d: %w", frame.NFLOGGroup, err)
	}
	return nil, err
}

func (l *Listener) beginConfig(e *nlmsg.Encoder) (at int) {
	at = e.Begin(l.number<<8|msgConfig, 0, 1)
	e.Buf = append(e.Buf, unix.AF_UNSPEC, 0, byte(frame.NFLOGGroup>>8), byte(frame.NFLOGGroup&0xff)) // struct nfgenmsg
	return at
}

// handle adds the packet in an NFLOG message to the Log.
func (l *Listener) handle(m nlmsg.Message) {
	if m.Type != subsystem<<8|msgPacket || len(m.Body) < 4 {
		return
	}
	var (
		in, out             int
		payload, connection []byte
		staged              bool
	)
	for typ, v := range nlmsg.Attributes(m.Body[4:]) {
		switch typ {
		case attrIn:
			in = int(nlmsg.Big(v))
		case attrOut:
			out = int(nlmsg.Big(v))
		case attrPayload:
			payload = v
		case attrConnection:
			connection = v
		case attrPrefix:
			staged = string(v) == frame.StagedPrefix+"\x00"
		}
	}
	p, ok := parsePacket(payload)
	if !ok {
		return
	}
	p.In, p.Out = l.name(in), l.name(out)
	if f, err := conntrack.ParseAttributes(connection); err == nil && f.First != f.Destination && f.Source.Addr() == p.Src {
		p.FirstDst, p.FirstDstPort = f.First.Addr(), f.First.Port()
		if p.In == "" {
			p.In = l.relayedFrom(p.Src)
		}
	}
	l.to.add(p, staged, time.Now())
	if !staged {
		l.notify(p, payload)
	}
}

// relayedFrom returns the interface of the route to the source of a packet in the output hook, which IPVS may have
// forwarded. It returns "" if the source is the host.
func (l *Listener) relayedFrom(source netip.Addr) string {
	var routes []netlink.Route
	_ = l.within(func() (err error) {
		routes, err = netlink.RouteGet(source.AsSlice())
		return err
	})
	if len(routes) == 0 || routes[0].Type == unix.RTN_LOCAL {
		return ""
	}
	return l.name(routes[0].LinkIndex)
}

// name returns the name of an interface, or a placeholder if it was deleted. Names can be cached, because the kernel
// does not reuse indexes.
func (l *Listener) name(index int) string {
	if name, known := l.names[index]; known || index == 0 {
		return name
	}
	name := fmt.Sprintf("(link %d)", index)
	_ = l.within(func() error {
		link, err := netlink.LinkByIndex(index)
		if err == nil {
			name = link.Attrs().Name
		}
		return err
	})
	if len(l.names) > 1000 {
		clear(l.names)
	}
	l.names[index] = name
	return name
}
