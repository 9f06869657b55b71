package dnstest

import (
	"fmt"
	"io"
	"net"
	"os/exec"
)

// Claim makes all addresses of Ranges local in a namespace. The caller routes Ranges to that namespace.
func Claim(in Space) error {
	return in.Do(func() error {
		for _, prefix := range Ranges {
			if out, err := exec.Command("ip", "route", "replace", "local", prefix.String(), "dev", "lo").CombinedOutput(); err != nil {
				return fmt.Errorf("local route %s: %w: %s", prefix, err, out)
			}
		}
		return nil
	})
}

// Echo starts a TCP echo server on all addresses of a namespace.
func Echo(in Space, port uint16) (io.Closer, error) {
	var listener net.Listener
	if err := in.Do(func() (err error) { listener, err = net.Listen("tcp", fmt.Sprint(":", port)); return err }); err != nil {
		return nil, err
	}
	go accept(listener, func(conn net.Conn) {
		for b := make([]byte, 512); ; {
			n, err := conn.Read(b)
			if err != nil {
				return
			}
			_, _ = conn.Write(b[:n]) // the next Read fails too
		}
	})
	return listener, nil
}

// accept calls serve for each connection until the listener is closed.
func accept(listener net.Listener, serve func(net.Conn)) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			serve(conn)
		}()
	}
}
