package lab

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// ProvideWireGuard makes WireGuard devices of these names possible on the node. If the kernel has no WireGuard, it runs
// wireguard-go for each name, and starts it again when its device is deleted. The sockets are in the node's own /run.
func (n *Node) ProvideWireGuard(ctx context.Context, devices ...string) error {
	if native, err := n.HasWireGuard(); native || err != nil {
		return err
	}
	if _, err := n.lookPath("wireguard-go"); err != nil {
		return fmt.Errorf("the kernel has no WireGuard; install the package wireguard-go: %w", err)
	}
	for _, name := range devices {
		const loop = `while :; do wireguard-go -f "$0"; sleep 0.2; done`
		if err := n.NewDaemon("wireguard-go-"+name, "sh", "-c", loop, name).Start(ctx); err != nil {
			return err
		}
		if err := (sandbox.Wait{Timeout: sandbox.NoTimeout}).Poll(ctx, func() error {
			_, err := os.Stat(n.Path("/run/wireguard/" + name + ".sock"))
			return err
		}); err != nil {
			return fmt.Errorf("node %s: wireguard-go: %w", n, err)
		}
	}
	return nil
}

// HasWireGuard reports whether the kernel can create WireGuard devices.
func (n *Node) HasWireGuard() (bool, error) {
	h, err := n.handle()
	if err != nil {
		return false, err
	}
	defer h.Close()
	link := &netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: "wg-test", TxQLen: -1}}
	if err := h.LinkAdd(link); errors.Is(err, unix.EOPNOTSUPP) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, h.LinkDel(link)
}
