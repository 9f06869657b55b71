package kubevirt

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"syscall"
)

// ServeDHCP offers the pod's IPv4 address, routes and MTU on the bridge until ctx ends, as virt-launcher does.
func (b *Binding) ServeDHCP(ctx context.Context) error {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		controlErr := c.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), Bridge) })
		return errors.Join(controlErr, err)
	}}
	var conn net.PacketConn
	err := b.Pod.Do(func() (err error) {
		conn, err = config.ListenPacket(ctx, "udp4", ":67")
		return err
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	go func() {
		request := make([]byte, 1500)
		for {
			n, _, err := conn.ReadFrom(request)
			if err != nil {
				return
			}
			if n > dhcpHeader {
				_, _ = conn.WriteTo(b.dhcpReply(request[:n]), &net.UDPAddr{IP: net.IPv4bcast, Port: 68}) // the client retries
			}
		}
	}()
	return nil
}

// dhcpHeader is the length of a message up to its first option (RFC 2131).
const dhcpHeader = 240

// dhcpReply expects the message type in the first option.
func (b *Binding) dhcpReply(request []byte) []byte {
	const bootReply, discover, offer, ack = 2, 1, 2, 5
	kind := byte(ack)
	if bytes.HasPrefix(request[dhcpHeader:], []byte{53, 1, discover}) {
		kind = offer
	}
	header := slices.Clone(request[:dhcpHeader])
	header[0] = bootReply
	copy(header[16:], b.Addresses[0].AsSlice())
	gateway := b.Gateways[0].AsSlice()
	return slices.Concat(header,
		[]byte{53, 1, kind},
		[]byte{54, 4, 169, 254, 75, 10},  // server
		[]byte{1, 4, 255, 255, 255, 255}, // subnet mask
		[]byte{3, 4}, gateway,
		binary.BigEndian.AppendUint32([]byte{51, 4}, 999*24*3600), // lease time
		binary.BigEndian.AppendUint16([]byte{26, 2}, uint16(b.MTU)),
		[]byte{121, 14, 32}, gateway, []byte{0, 0, 0, 0, 0}, gateway, // routes to the gateway and through it (RFC 3442)
		[]byte{255})
}
