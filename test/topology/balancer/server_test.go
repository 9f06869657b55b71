package balancer

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
)

// serveCommand makes the test binary a pod's server. One process may not have enough descriptors for both ends of all connections.
const serveCommand = "serve"

const targetPort = 8080

// serve replies to each request with the pod's name, the client's address and the request's number.
// It prints a line when it listens, and ends with its standard input.
func serve(name string, addresses []string) error {
	failed := make(chan error)
	for _, address := range addresses {
		at := net.JoinHostPort(address, fmt.Sprint(targetPort))
		tcp, err := net.Listen("tcp", at)
		if err != nil {
			return err
		}
		udp, err := net.ListenPacket("udp", at)
		if err != nil {
			return err
		}
		go func() { failed <- serveTCP(name, tcp) }()
		go func() { failed <- serveUDP(name, udp) }()
	}
	fmt.Println("listening")
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	return <-failed
}

func reply(name string, client net.Addr, request []byte) []byte {
	host, _, _ := net.SplitHostPort(client.String())
	return fmt.Appendf(nil, "%s %s %s", name, host, request[len(requestMark):])
}

func serveTCP(name string, l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		if err := c.(*net.TCPConn).SetKeepAlive(false); err != nil { // an idle connection must send nothing
			return err
		}
		go func() {
			defer c.Close()
			requests := bufio.NewReaderSize(c, maxLine)
			for {
				request, err := requests.ReadSlice('\n')
				if err != nil {
					return
				}
				_, _ = c.Write(reply(name, c.RemoteAddr(), request)) // the client reports a failure
			}
		}()
	}
}

func serveUDP(name string, c net.PacketConn) error {
	request := make([]byte, maxLine)
	for {
		n, client, err := c.ReadFrom(request)
		if err != nil {
			return err
		}
		_, _ = c.WriteTo(reply(name, client, request[:n]), client) // the client repeats its request
	}
}
