package balancer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/model"
)

// deviceMTU admits any packet of an uplink. IPv4 fragments an outer packet that is too large. IPv6 cannot, so its routes
// have the tunnel's MTU.
const deviceMTU = 65000

// ipvsDevice exists while kube-proxy runs in IPVS mode.
const ipvsDevice = "kube-ipvs0"

// tunnelLink has the interface indexes that the rules need.
type tunnelLink struct {
	index  int
	strict []int // the host's links with a strict rp_filter
}

// ensureLink creates and configures the tunnel device. A new device stays down until the rules guard its port.
func ensureLink(sys sysctl.Dir, node string, port int) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = model.BalancerDevice
	attrs.HardwareAddr = senderMAC(node)
	link, err := rtnl.EnsureLink(&netlink.Vxlan{LinkAttrs: attrs, FlowBased: true, Port: port})
	if err != nil {
		return nil, linkError(err, port)
	}
	err = rtnl.SetLink(link, rtnl.LinkSettings{MAC: attrs.HardwareAddr})
	return link, linkError(errors.Join(err, external.Configure(sys, link, deviceMTU)), port)
}

func linkError(err error, port int) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EADDRINUSE), errors.Is(err, unix.EEXIST):
		err = fmt.Errorf("%w; if UDP port %d has another use, set the annotation causeway-net.github.io/balance-port", err, port)
	case errors.Is(err, unix.EOPNOTSUPP):
		err = fmt.Errorf("the kernel lacks vxlan: %w", err)
	}
	return fmt.Errorf("link %s: %w", model.BalancerDevice, err)
}

func strictLinks(sys sysctl.Dir) (out []int, err error) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	for _, l := range links {
		if name := l.Attrs().Name; !strings.HasPrefix(name, model.WorkloadPrefix) && sys.StrictReversePath(name) {
			out = append(out, l.Attrs().Index)
		}
	}
	slices.Sort(out)
	return out, err
}
