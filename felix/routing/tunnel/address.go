package tunnel

import (
	"context"
	"net/netip"
)

// SetAddrs sets the addresses that IPAM has assigned to the devices. The zero Addr means none. They override the
// addresses of Set, and also apply to kept and misconfigured devices, because a pod may get any other address.
// It does not wait.
func (d *Devices) SetAddrs(addrs [kinds]netip.Addr) {
	d.mu.Lock()
	d.addrs = &addrs
	d.mu.Unlock()
	d.loop.Poke()
}

// withAddrs returns copies of the targets that have the addresses of SetAddrs.
func withAddrs(want [kinds]*target, addrs *[kinds]netip.Addr) [kinds]*target {
	for k, t := range want {
		if t != nil && addrs != nil {
			changed := *t
			changed.addr = addrs[k]
			want[k] = &changed
		}
	}
	return want
}

// readdress makes addr the only address of ours on an existing device. The zero Addr removes all of them.
func (d *Devices) readdress(ctx context.Context, dev *device, addr netip.Addr) []error {
	if !dev.ours() {
		return nil
	}
	p := planner{kind: dev.kind, got: &dev.got}
	stale := p.address(addr)
	var c counts
	errs, _ := d.carryOut(ctx, dev, append(p.ops, stale...), &c)
	if c.changed() {
		d.log.Info("tunnel device changed", append(c.attrs(), "device", dev.kind.Device())...)
	}
	return errs
}
