package kubeapi

import (
	"context"
	"net"
	"time"
)

// sourceCheck is the interval at which a connection's source address is checked.
const sourceCheck = time.Second

// Dial is for rest.Config.Dial. It closes a connection when another address of the host has replaced its source.
// HTTP/2's health check would take 45 s to notice that.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second} // client-go's defaults
	conn, err := dialer.DialContext(ctx, network, address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		time.AfterFunc(sourceCheck, func() { checkSource(tcp) })
	}
	return conn, err
}

// checkSource repeats until the connection is closed. While the host has no other source, the connection stays,
// because its address may return.
func checkSource(conn *net.TCPConn) {
	if conn.SetKeepAlive(true) != nil { // it is closed
		return
	}
	local := conn.LocalAddr().(*net.TCPAddr)
	remote := net.UDPAddrFromAddrPort(conn.RemoteAddr().(*net.TCPAddr).AddrPort())
	if !hasRoute(&net.UDPAddr{IP: local.IP, Zone: local.Zone}, remote) && hasRoute(nil, remote) {
		_ = conn.Close()
		return
	}
	time.AfterFunc(sourceCheck, func() { checkSource(conn) })
}

// hasRoute reports whether the host can send from local, or from any address if that is nil. It sends nothing.
func hasRoute(local, remote *net.UDPAddr) bool {
	probe, err := net.DialUDP("udp", local, remote)
	return err == nil && probe.Close() == nil
}
