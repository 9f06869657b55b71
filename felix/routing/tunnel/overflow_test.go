package tunnel

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/model"
)

// TestChangeAfterOverflow changes a device right after the loop has handled an overflow. That change must poke the loop too.
func TestChangeAfterOverflow(t *testing.T) {
	t.Parallel()
	n := newNetNS(t)
	loopback := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}
	var sub *subscription
	var err error
	n.run(func() { sub, err = subscribe() })
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	defer sub.close()
	n.run(func() { err = floodNotifications(loopback) })
	if err != nil {
		t.Fatal(err)
	}

	var in inbox
	var reported atomic.Bool
	poke := func() {
		if !in.lost {
			reported.Store(in.doubt[model.TunnelVXLAN4]&doubtAddrs != 0)
			return
		}
		in = inbox{}
		in.watch(model.TunnelVXLAN4, loopback.Index)
		n.run(func() {
			if err := netlink.AddrAdd(loopback, &netlink.Addr{IPNet: netlink.NewIPNet(net.IP{192, 0, 2, 1})}); err != nil {
				t.Error(err)
			}
		})
	}
	reading.Go(func() {
		if err := sub.read(&in, poke); err != nil {
			t.Error(err)
		}
	})
	poll.Until(t, "the new address is reported", reported.Load)
}

// floodNotifications overflows a subscription. A link's notification has over 1,000 bytes, and the kernel doubles the
// size of the buffer.
func floodNotifications(link netlink.Link) error {
	err := netlink.LinkSetUp(link)
	for i := range 2 * eventBuffer / 1000 {
		err = errors.Join(err, netlink.LinkSetTxQLen(link, i))
	}
	return err
}
