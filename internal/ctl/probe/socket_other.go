//go:build !linux

package probe

import (
	"errors"
	"net"
	"syscall"
)

// Probes are sent only from nodes and pods. This file lets causewayctl compile for other systems.

func configure(syscall.RawConn, bool, int) error { return errors.ErrUnsupported }

func icmpError(*net.UDPConn) response { return response{} }
