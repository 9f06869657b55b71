package link

import (
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestForwardingRepaired switches forwarding off in each place. The rig's resync is an hour, so
// only the kernel's notification can start the repair.
func TestForwardingRepaired(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	r := start(t, "none", "none", time.Second)
	r.ip("link add up0 type veth peer name other0")
	r.ip("link add cali0 type veth peer name pod0")
	r.ip("address add 192.0.2.1/24 dev up0")
	r.u.SetNodeAddrs(netip.MustParseAddr("192.0.2.1"))
	switchOff := func(name string) {
		t.Helper()
		if err := os.WriteFile("/proc/sys/"+name, []byte("0"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	repaired := func(name string) {
		t.Helper()
		switchOff(name)
		sandbox.Wait{Timeout: patience}.Until(t, name+" is 1 again", func() bool { return r.u.sys.Read(name) == "1" })
	}
	for range 2 { // the links' own notifications may cause the first repair
		for _, name := range []string{
			"net/ipv4/ip_forward", "net/ipv4/conf/all/forwarding", "net/ipv6/conf/all/forwarding",
			"net/ipv4/conf/cali0/forwarding", "net/ipv6/conf/cali0/forwarding", "net/ipv4/conf/up0/forwarding",
		} {
			repaired(name)
		}
	}
	const foreign = "net/ipv4/conf/other0/forwarding"
	switchOff(foreign)
	repaired("net/ipv4/conf/cali0/forwarding")
	if got := r.u.sys.Read(foreign); got != "0" {
		t.Errorf("%s is %s: the link is neither an uplink nor a pod's", foreign, got)
	}
}

// TestOneAddressRemoved removes one of the node's two addresses, as a network manager that fails does.
func TestOneAddressRemoved(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	r := start(t, "none", "none", time.Second)
	r.ip("link add up0 type veth peer name other0")
	r.ip("address add 192.0.2.1/24 dev up0")
	r.ip("address add 2001:db8::1/64 dev up0 nodad")
	r.u.SetNodeAddrs(netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1"))
	trouble := func() string { return fmt.Sprint(r.u.Ready(), r.u.Trouble()) }
	r.until("<nil> <nil>", trouble)
	r.ip("address delete 192.0.2.1/24 dev up0")
	r.until("<nil> no link has this node's address 192.0.2.1", trouble)
}
