package kubevirt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// The links of the bridge binding.
const (
	Bridge  = "k6t-eth0"
	Tap     = "tap0"
	podLink = "eth0-nic"
)

// queueLength is that of the taps. The default loses frames while a busy machine stalls their reader.
const queueLength = 20_000

// Namespace runs a function on a thread in a network namespace. *lab.Pod implements it.
type Namespace interface {
	Do(f func() error) error
}

// Binding is a pod with the bridge binding. Its fields are what CNI had configured on eth0.
type Binding struct {
	Pod       Namespace
	MAC       net.HardwareAddr
	MTU       int
	Addresses []netip.Addr
	Gateways  []netip.Addr
}

// Bind joins the pod's link and a tap in a bridge, as virt-handler does. The link goes down briefly, and loses its
// name, hardware address and addresses. An unused tap replaces KubeVirt's dummy eth0, because some kernels lack that type.
func Bind(pod Namespace) (*Binding, error) {
	b := &Binding{Pod: pod}
	return b, pod.Do(func() error {
		if err := b.discover(); err != nil {
			return err
		}
		if err := ip("link add "+Bridge+" up type bridge", "address add 169.254.75.10/32 dev "+Bridge); err != nil {
			return err
		}
		bridge, err := netlink.LinkByName(Bridge)
		if err != nil {
			return err
		}
		commands := []string{
			"link set eth0 down",
			"address flush dev eth0",
			fmt.Sprintf("link set eth0 name %s address %s master %s up", podLink, bridge.Attrs().HardwareAddr, Bridge),
			"link set " + podLink + " type bridge_slave learning off",
			"tuntap add " + Tap + " mode tap",
			fmt.Sprintf("link set %s mtu %d txqueuelen %d master %s up", Tap, b.MTU, queueLength, Bridge),
		}
		if err := ip(commands...); err != nil {
			return err
		}
		// A second process, because ip caches the index of the name eth0.
		commands = []string{"tuntap add eth0 mode tap", fmt.Sprintf("link set eth0 address %s mtu %d", b.MAC, b.MTU)}
		for _, a := range b.Addresses {
			commands = append(commands, fmt.Sprintf("address add %s dev eth0", a))
		}
		return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_ignore", []byte("1"), 0o644), ip(commands...))
	})
}

func (b *Binding) discover() error {
	link, err := netlink.LinkByName("eth0")
	if err != nil {
		return err
	}
	b.MAC, b.MTU = link.Attrs().HardwareAddr, link.Attrs().MTU
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		addresses, err := netlink.AddrList(link, family)
		if err != nil {
			return err
		}
		for _, a := range addresses {
			if a.IP.IsGlobalUnicast() {
				b.Addresses = append(b.Addresses, netip.MustParseAddr(a.IP.String()))
			}
		}
		routes, err := netlink.RouteList(link, family)
		if err != nil {
			return err
		}
		if family == unix.AF_INET && len(routes) > 0 && routes[0].Gw == nil {
			return fmt.Errorf("KubeVirt takes the gateway from the first IPv4 route, and %s has none", routes[0])
		}
		for _, r := range routes {
			if r.Gw != nil {
				b.Gateways = append(b.Gateways, netip.MustParseAddr(r.Gw.String()))
				break
			}
		}
	}
	return nil
}

// OpenTap opens the tap, as libvirt does for QEMU, and waits until the bridge forwards.
func (b *Binding) OpenTap(ctx context.Context) (tap *os.File, err error) {
	err = b.Pod.Do(func() error {
		if tap, err = openTap(Tap); err != nil {
			return err
		}
		return awaitUp(ctx, Tap, podLink)
	})
	if err != nil && tap != nil {
		tap.Close()
	}
	return tap, err
}

func awaitUp(ctx context.Context, names ...string) error {
	return sandbox.Wait{Timeout: time.Minute, Interval: 10 * time.Millisecond}.Poll(ctx, func() error {
		for _, name := range names {
			link, err := net.InterfaceByName(name)
			if err != nil {
				return err
			}
			if link.Flags&net.FlagRunning == 0 {
				return fmt.Errorf("%s has no carrier", name)
			}
		}
		return nil
	})
}

// openTap opens or creates a tap in the thread's namespace.
func openTap(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("open tap %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// ip runs commands of ip(8) in the thread's namespace.
func ip(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}
