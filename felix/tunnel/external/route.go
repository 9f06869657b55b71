package external

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// OpenRoutes opens a socket for routes. With its strict checking the kernel filters a dump by table.
func OpenRoutes() (*nlmsg.Socket, error) {
	return nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16, Options: []int{unix.NETLINK_GET_STRICT_CHK}})
}

// RouteMessage is the start of a netlink message about Causeway's routes in one table.
type RouteMessage struct {
	Type, Flags uint16
	Header      unix.RtMsg // without the table and the protocol
	Table       int
}

// RouteRequest sends a message with further attributes, and calls each for the routes in the reply.
func RouteRequest(s *nlmsg.Socket, m RouteMessage, attrs func(*nlmsg.Encoder), each func([]byte)) error {
	var e nlmsg.Encoder
	at := e.Begin(m.Type, m.Flags, 0)
	e.Buf = append(e.Buf, m.Header.Family, m.Header.Dst_len, 0, 0, unix.RT_TABLE_UNSPEC, route.DefaultProtocol, m.Header.Scope, m.Header.Type)
	e.Buf = binary.NativeEndian.AppendUint32(e.Buf, m.Header.Flags)
	e.Uint32(unix.RTA_TABLE, uint32(m.Table))
	attrs(&e)
	e.End(at)
	return s.Request(e.Buf, func(reply nlmsg.Message) { each(reply.Body) })
}
