package kubeapi

import (
	"net"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestDialFollowsTheAddress(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	server := sandbox.NetNS(t)
	sandbox.Run(t, "ip", "link", "add", "up0", "type", "veth", "peer", "name", "up0", "netns", server)
	sandbox.Run(t, "ip", "address", "add", "192.0.2.2/24", "dev", "up0")
	sandbox.Run(t, "ip", "link", "set", "up0", "up")
	sandbox.In(t, server, "ip", "address", "add", "192.0.2.1/24", "dev", "up0")
	sandbox.In(t, server, "ip", "link", "set", "up0", "up")
	var listener net.Listener
	err := sandbox.Do(server, func() (err error) {
		listener, err = net.Listen("tcp", "192.0.2.1:0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := Dial(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	closed := func() bool { return conn.SetDeadline(time.Time{}) != nil }

	checkSource(conn.(*net.TCPConn))
	sandbox.Run(t, "ip", "address", "del", "192.0.2.2/24", "dev", "up0")
	checkSource(conn.(*net.TCPConn))
	if closed() {
		t.Fatal("the connection was closed although the host has no other address")
	}
	sandbox.Run(t, "ip", "address", "add", "192.0.2.3/24", "dev", "up0")
	sandbox.Until(t, "the connection is closed", closed)
}
