package lookup

import (
	"os"
	"strings"
)

// sysctl returns a value below /proc/sys/net, or "".
func sysctl(path string) string {
	b, _ := os.ReadFile("/proc/sys/net/" + path) // a missing file has no value
	return strings.TrimSpace(string(b))
}

// validMark reports whether the source check on a link uses the packet's mark.
func validMark(in string) bool {
	return sysctl("ipv4/conf/all/src_valid_mark") == "1" || sysctl("ipv4/conf/"+in+"/src_valid_mark") == "1"
}

// forwardingOff returns the sysctl that keeps the host from forwarding packets that arrive on
// the link. It is empty if the host forwards them.
func forwardingOff(in string, ipv6 bool) string {
	off := func(path string) bool { return sysctl(path) == "0" }
	switch {
	case ipv6 && off("ipv6/conf/all/forwarding"):
		return "net.ipv6.conf.all.forwarding"
	case ipv6 || !off("ipv4/conf/"+in+"/forwarding"):
		return ""
	case off("ipv4/ip_forward"):
		return "net.ipv4.ip_forward"
	}
	return "net.ipv4.conf." + in + ".forwarding"
}
