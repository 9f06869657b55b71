package agent_test

import (
	"net"

	"github.com/causeway-net/causeway/test/sandbox"
)

// dialInside connects from a named network namespace.
func dialInside(ns, addr string) (conn net.Conn, err error) {
	err = sandbox.Do(ns, func() (err error) {
		conn, err = net.DialTimeout("tcp", addr, patience)
		return err
	})
	return conn, err
}
