// Command guest is the workload of the virtual machine. It echoes messages, and takes one command on each connection
// to its control port:
//
//	dial NETWORK ADDRESS NUMBER   connect, send the number, and then echo
//	push NUMBER                   send the number on each connection that has subscribed
//	forbid ADDRESS NANOSECONDS    send forbidden packets at that interval
//	seen                          list the forbidden packets that have arrived
//
// The reply is "ok" and the result, or an error. The peers do all measuring.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/test/topology/machines/wire"
)

var (
	detector    wire.Detector
	subscribers sync.Map // a func([]byte) for each connection
)

func main() {
	must(detector.Listen(context.Background()))
	for _, port := range []int{wire.EchoPort, wire.PublicPort} {
		go serveUDP(port)
		go serveTCP(port, echo)
	}
	go serveTCP(wire.ControlPort, control)
	_, err := io.Copy(io.Discard, os.Stdin) // ends with the test's process
	must(err)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serveTCP sends no keepalives, so that an idle connection has no packets.
func serveTCP(port int, serve func(net.Conn)) {
	config := net.ListenConfig{KeepAlive: -1}
	listener, err := config.Listen(context.Background(), "tcp", fmt.Sprint(":", port))
	must(err)
	for {
		conn, err := listener.Accept()
		must(err)
		go serve(conn)
	}
}

func serveUDP(port int) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{Port: port})
	must(err)
	must(wire.Control(conn, func(fd int) error {
		return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_RCVBUFFORCE, 4<<20)
	}))
	message := make([]byte, wire.Size)
	for {
		_, peer, err := conn.ReadFromUDPAddrPort(message)
		must(err)
		if wire.Decode(message) == wire.Subscribe {
			subscribers.Store(peer, func(m []byte) { _, _ = conn.WriteToUDPAddrPort(m, peer) })
		}
		_, _ = conn.WriteToUDPAddrPort(message, peer) // the peer counts the loss
	}
}

func echo(conn net.Conn) {
	defer conn.Close()
	defer subscribers.Delete(conn)
	for {
		number, err := wire.Read(conn)
		if err != nil {
			return
		}
		if number == wire.Subscribe {
			subscribers.Store(conn, func(m []byte) { _, _ = conn.Write(m) })
		}
		if _, err := conn.Write(wire.Encode(number)); err != nil {
			return
		}
	}
}

func control(conn net.Conn) {
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	result, err := execute(line)
	if err != nil {
		fmt.Fprint(conn, err)
		return
	}
	fmt.Fprint(conn, "ok ", result)
}

func execute(line string) (string, error) {
	var network, address string
	var number uint64
	is := func(format string, args ...any) bool {
		_, err := fmt.Sscanf(line, format, args...)
		return err == nil
	}
	switch {
	case is("dial %s %s %d", &network, &address, &number):
		return "", dial(network, address, number)
	case is("push %d", &number):
		for _, send := range subscribers.Range {
			send.(func([]byte))(wire.Encode(number))
		}
		return "", nil
	case is("forbid %s %d", &address, &number):
		return "", wire.SendForbidden(context.Background(), wire.EchoPort, netip.MustParseAddrPort(address), time.Duration(number))
	case is("seen"):
		return strings.Join(detector.Seen(), " "), nil
	}
	return "", fmt.Errorf("unknown command %q", line)
}

func dial(network, address string, number uint64) error {
	dialer := net.Dialer{Timeout: 2 * time.Second, KeepAlive: -1}
	conn, err := dialer.Dial(network, address)
	if err != nil {
		return err
	}
	go echo(conn)
	_, err = conn.Write(wire.Encode(number))
	return err
}
