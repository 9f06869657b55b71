package limits

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// A token bucket filter (tc-tbf(8)) on the host-side veth shapes a pod's ingress traffic. The kernel shapes only on
// transmit, so the pod's egress traffic is redirected through an ifb device with its own filter. The CNI plugin
// `bandwidth` does the same for other annotations. Its configuration for a pod is replaced.
const (
	devicePrefix = "bw" // followed by the link's name, truncated to IFNAMSIZ
	latency      = 0.025
)

// handle identifies the qdiscs that Causeway owns.
var handle = netlink.MakeHandle(0xca11, 0)

func deviceOf(link string) string {
	return (devicePrefix + link)[:min(len(devicePrefix+link), unix.IFNAMSIZ-1)]
}

// bucketOf returns the tbf qdisc that implements a limit on a link, or nil if the rate is unlimited.
func bucketOf(l model.Limit, link netlink.Link) *netlink.Tbf {
	if l.Rate == 0 {
		return nil
	}
	// The kernel expects the burst as its transmission time in ticks. The queue limit is the burst plus the bytes that
	// are sent within the latency (tc/q_tbf.c in iproute2).
	ticks := func(bytes, rate float64) float64 {
		return math.Min(math.MaxUint32, bytes/rate*1e6*netlink.TickInUsec())
	}
	rate, burst := float64(l.Rate)/8, float64(l.Burst)/8
	b := &netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Handle: handle, Parent: netlink.HANDLE_ROOT},
		Rate:       l.Rate / 8, Buffer: uint32(ticks(burst, rate)), Limit: uint32(math.Min(math.MaxUint32, rate*latency+burst)),
	}
	if l.Peak > 0 {
		frame := uint32(link.Attrs().MTU + 14) // the bucket must hold one packet with its Ethernet header
		b.Peakrate, b.Minburst = l.Peak/8, max(l.MinBurst, frame)
		b.Limit = min(b.Limit, uint32(math.Min(math.MaxUint32, float64(b.Peakrate)*latency+float64(b.Minburst))))
	}
	return b
}

func sameBucket(a, b *netlink.Tbf) bool {
	return a.Handle == b.Handle && a.Rate == b.Rate && a.Buffer == b.Buffer && a.Limit == b.Limit && a.Peakrate == b.Peakrate
}

func limitsBandwidth(want map[string]model.Limits) bool {
	for _, l := range want {
		if l.Ingress.Rate > 0 || l.Egress.Rate > 0 {
			return true
		}
	}
	return false
}

// concernsBandwidth reports whether a change can affect a bandwidth limit. The deletion of a pod's link reports that of
// its qdiscs, but no longer with the link's name.
func concernsBandwidth(c drift.Change) bool {
	return c.Kind == drift.Lost || c.Kind == drift.Qdisc && c.OfPod() || strings.HasPrefix(c.Link, devicePrefix+model.WorkloadPrefix)
}

// links returns the pods' links and Causeway's ifb devices, by name.
func links() (map[string]netlink.Link, error) {
	all, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	out := map[string]netlink.Link{}
	for _, l := range all {
		if name := l.Attrs().Name; strings.HasPrefix(name, model.WorkloadPrefix) || l.Type() == "ifb" && strings.HasPrefix(name, devicePrefix+model.WorkloadPrefix) {
			out[name] = l
		}
	}
	return out, nil
}

// devices returns Causeway's ifb devices.
func devices() (out []netlink.Link, err error) {
	all, err := links()
	for name, l := range all {
		if strings.HasPrefix(name, devicePrefix) {
			out = append(out, l)
		}
	}
	return out, err
}

// shape programs the bandwidth limits in want, and removes all others that Causeway owns.
func shape(log *slog.Logger, want map[string]model.Limits) error {
	all, err := links()
	if err != nil {
		return err
	}
	queues, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	if err != nil {
		return fmt.Errorf("list qdiscs: %w", err)
	}
	roots := map[int]*netlink.Tbf{}
	for _, q := range queues {
		if b, is := q.(*netlink.Tbf); is && b.Parent == netlink.HANDLE_ROOT {
			roots[b.LinkIndex] = b
		}
	}
	var errs []error
	for name, link := range all {
		if strings.HasPrefix(name, devicePrefix) {
			continue
		}
		l := want[name] // the zero value means no limit
		changed, err := setBucket(link, roots[link.Attrs().Index], bucketOf(l.Ingress, link))
		if err == nil && changed {
			log.Info("pod ingress bandwidth limit changed", "link", name, "bits per second", l.Ingress.Rate)
		}
		errs = append(errs, err)
		device := all[deviceOf(name)]
		if l.Egress.Rate == 0 && device == nil {
			continue
		}
		if changed, err = setEgress(link, device, l.Egress, roots); err == nil && changed {
			log.Info("pod egress bandwidth limit changed", "link", name, "bits per second", l.Egress.Rate)
		}
		errs = append(errs, err)
		delete(all, deviceOf(name))
	}
	return errors.Join(append(errs, removeUnused(all, queues))...)
}

// removeUnused deletes the ifb devices in all to which no filter redirects. Calico's devices have the same prefix as
// Causeway's. Deleting one that is in use would drop all packets of its pod.
func removeUnused(all map[string]netlink.Link, queues []netlink.Qdisc) error {
	unused, pods := map[int]netlink.Link{}, map[int]netlink.Link{}
	for name, l := range all {
		if strings.HasPrefix(name, devicePrefix) {
			unused[l.Attrs().Index] = l
		} else {
			pods[l.Attrs().Index] = l
		}
	}
	for _, q := range queues {
		link := pods[q.Attrs().LinkIndex]
		if len(unused) == 0 || link == nil || q.Attrs().Parent != netlink.HANDLE_INGRESS {
			continue
		}
		filters, err := netlink.FilterList(link, q.Attrs().Handle)
		if err := ignoreMissing(err, "list filters of "+link.Attrs().Name); err != nil {
			return err
		}
		for _, f := range filters {
			delete(unused, redirectTarget(f))
		}
	}
	var errs []error
	for _, l := range unused {
		_, err := rtnl.RemoveLink(l.Attrs().Name)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// setBucket changes a link's root tbf qdisc from have to want. If want is nil, it deletes only a qdisc that Causeway
// owns.
func setBucket(link netlink.Link, have, want *netlink.Tbf) (changed bool, err error) {
	name := link.Attrs().Name
	switch {
	case want == nil && (have == nil || have.Handle != handle), want != nil && have != nil && sameBucket(have, want):
		return false, nil
	case want == nil:
		return true, ignoreMissing(netlink.QdiscDel(have), "remove the tbf qdisc of "+name)
	}
	return true, needsModule(netlink.QdiscReplace(want), "sch_tbf", "set the tbf qdisc of "+name)
}

// setEgress redirects a pod's egress traffic through an ifb device with a tbf qdisc. If the rate is unlimited, it
// removes the redirect and the device.
func setEgress(link, device netlink.Link, l model.Limit, roots map[int]*netlink.Tbf) (changed bool, err error) {
	name := link.Attrs().Name
	if l.Rate == 0 {
		// Remove the filter first, because packets that are redirected to a deleted device are dropped.
		if err := redirect(link, 0); err != nil {
			return false, err
		}
		return rtnl.RemoveLink(device.Attrs().Name)
	}
	if device == nil {
		at := netlink.NewLinkAttrs()
		at.Name, at.MTU, at.Flags = deviceOf(name), link.Attrs().MTU, net.FlagUp
		if device, err = rtnl.EnsureLink(&netlink.Ifb{LinkAttrs: at}); err != nil {
			return false, needsModule(err, "ifb", "add "+at.Name)
		}
	}
	if err := rtnl.SetLink(device, rtnl.LinkSettings{Up: true}); err != nil {
		return false, fmt.Errorf("set %s up: %w", device.Attrs().Name, err)
	}
	if changed, err = setBucket(device, roots[device.Attrs().Index], bucketOf(l, device)); err != nil {
		return false, err
	}
	return changed, redirect(link, device.Attrs().Index)
}

// redirect redirects all packets received on link to the device with the given ifindex. 0 removes the redirect.
func redirect(link netlink.Link, device int) error {
	name := link.Attrs().Name
	queues, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(link) })
	if err != nil {
		return fmt.Errorf("list qdiscs of %s: %w", name, err)
	}
	var ingress netlink.Qdisc
	for _, q := range queues {
		if q.Attrs().Parent == netlink.HANDLE_INGRESS {
			ingress = q
		}
	}
	if ingress == nil {
		if device == 0 {
			return nil
		}
		ingress = &netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_INGRESS}}
		if err := needsModule(netlink.QdiscAdd(ingress), "sch_ingress", "add the ingress qdisc to "+name); err != nil {
			return err
		}
	}
	filters, err := netlink.FilterList(link, ingress.Attrs().Handle)
	if err != nil {
		return fmt.Errorf("list filters of %s: %w", name, err)
	}
	exists := false
	for _, f := range filters {
		to := redirectTarget(f)
		if to != 0 && to == device {
			exists = true
		} else if to != 0 { // an outdated filter of ours, or one of the `bandwidth` plugin
			if err := ignoreMissing(netlink.FilterDel(f), "remove a filter of "+name); err != nil {
				return err
			}
		}
	}
	if device == 0 || exists {
		return nil
	}
	return needsModule(netlink.FilterAdd(&netlink.U32{
		FilterAttrs: netlink.FilterAttrs{LinkIndex: link.Attrs().Index, Parent: ingress.Attrs().Handle, Priority: 1, Protocol: unix.ETH_P_ALL},
		ClassId:     netlink.MakeHandle(1, 1), Actions: []netlink.Action{netlink.NewMirredAction(device)},
	}), "cls_u32 or act_mirred", "add a filter to "+name)
}

// deletedDevice is the target of a filter whose device was deleted. Such a filter drops all packets.
const deletedDevice = -1

// redirectTarget returns the ifindex that a filter redirects to, deletedDevice, or 0 if it has no mirred action.
func redirectTarget(f netlink.Filter) int {
	if u, is := f.(*netlink.U32); is {
		for _, a := range u.Actions {
			if m, is := a.(*netlink.MirredAction); is {
				return cmp.Or(m.Ifindex, deletedDevice)
			}
		}
	}
	return 0
}

// needsModule is ignoreMissing for the creation of an object. There the kernel reports an unknown kind as ENOENT or EOPNOTSUPP.
func needsModule(err error, module, operation string) error {
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("a bandwidth limit is not enforced: %s: the kernel lacks %s", operation, module)
	}
	return ignoreMissing(err, operation)
}

// ignoreMissing returns nil if err reports that the link or object was already deleted. It wraps other errors with
// operation.
func ignoreMissing(err error, operation string) error {
	if err == nil || errors.Is(err, unix.ENODEV) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return fmt.Errorf("%s: %w", operation, err)
}
