// Package peering supports pods that are BGP peers of their own node. It adds the peering address, which is the same on
// every node, to the host-side links of these pods. Calico does the same (felix/dataplane/linux, LinkAddrsManager).
//
// The kernel never selects the address as a source: an IPv4 address has scope host, and an IPv6 address is deprecated
// (RFC 6724, section 5). These attributes also identify the addresses that a previous agent added to a pod's link.
package peering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Addresses reconciles the peering addresses on the pods' links.
type Addresses struct {
	log     *slog.Logger
	loop    *reconcile.Loop
	watcher drift.Watcher // runs while an address is desired

	mu   sync.Mutex
	want []model.LinkAddr // sorted
	set  bool             // SetAddresses was called; until then the previous agent's addresses are kept
}

// New returns an Addresses for the network namespace in which Run is called.
func New(env features.Env) *Addresses {
	a := &Addresses{log: env.Log.With("reconciler", "peering")}
	a.loop = (&reconcile.Loop{Name: "peering", Log: env.Log, Apply: a.apply, Resync: env.Resync}).Init()
	a.watcher = drift.Watcher{Log: a.log, Kinds: drift.Address, Repair: a.loop.Poke, Concerns: func(c drift.Change) bool {
		return c.Deleted && c.OfPod() || c.Kind == drift.Lost
	}}
	return a
}

func (a *Addresses) String() string { return "felix/workload/peering" }

// SetAddresses replaces the desired addresses. want must be sorted and have no duplicates. It does not block.
func (a *Addresses) SetAddresses(want []model.LinkAddr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.set || !slices.Equal(a.want, want) {
		a.want, a.set = want, true
		a.loop.Poke()
	}
}

// Faults implements features.Feature.
func (a *Addresses) Faults() (out fault.List) {
	out.AddErr(faultFailed, "pods as BGP peers: ", a.loop.Err())
	return out
}

// Run reconciles the addresses until ctx is cancelled. They remain in the kernel afterwards (I3).
func (a *Addresses) Run(ctx context.Context) error {
	defer a.watcher.Stop()
	return a.loop.Run(ctx)
}

func (a *Addresses) apply(context.Context, bool) error {
	a.mu.Lock()
	want, set := a.want, a.set
	a.mu.Unlock()
	if !set {
		return nil
	}
	errs := []error{a.watcher.Enable(len(want) > 0)}
	links, have, err := read()
	if err != nil {
		return err
	}
	for _, w := range want {
		// A missing link was deleted with its pod.
		if index, exists := links[w.Link]; exists && !slices.Contains(have, w) {
			errs = append(errs, a.change("added", index, w, netlink.AddrAdd, unix.EEXIST))
		}
	}
	for _, h := range have {
		if _, wanted := slices.BinarySearchFunc(want, h, model.LinkAddr.Compare); !wanted && !isLastIPv4(want, h) {
			errs = append(errs, a.change("removed", links[h.Link], h, netlink.AddrDel, unix.EADDRNOTAVAIL))
		}
	}
	return errors.Join(errs...)
}

// isLastIPv4 reports whether x may be the last IPv4 address of its link. Such an address is kept until the pod is
// deleted, because removing it makes the kernel delete the route to the pod (net/ipv4/fib_frontend.c,
// fib_inetaddr_event).
func isLastIPv4(want []model.LinkAddr, x model.LinkAddr) bool {
	return x.Addr.Is4() && !slices.ContainsFunc(want, func(o model.LinkAddr) bool { return o.Link == x.Link && o.Addr.Is4() })
}

// change adds or removes one address by calling f. It ignores the error done, which means that no change was needed.
func (a *Addresses) change(verb string, index int, x model.LinkAddr, f func(netlink.Link, *netlink.Addr) error, done error) error {
	err := f(&netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Name: x.Link, Index: index}}, marked(x.Addr))
	if err == nil {
		a.log.Info("address "+verb, "link", x.Link, "address", x.Addr.String())
	}
	if err == nil || errors.Is(err, done) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return fmt.Errorf("address %s on %s: %w", x.Addr, x.Link, err)
}

// marked returns a as a netlink address with the attributes that identify it as a peering address.
func marked(a netip.Addr) *netlink.Addr {
	out := &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}}
	if a.Is4() {
		out.Scope = unix.RT_SCOPE_HOST
		return out
	}
	out.Flags = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE
	out.ValidLft = math.MaxUint32 // valid forever; the preferred lifetime of 0 makes it deprecated
	return out
}

// read returns the ifindex of each pod link, and the sorted peering addresses on these links.
func read() (links map[string]int, have []model.LinkAddr, err error) {
	all, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, nil, fmt.Errorf("list links: %w", err)
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, nil, fmt.Errorf("list addresses: %w", err)
	}
	links, names := map[string]int{}, map[int]string{}
	for _, l := range all {
		if at := l.Attrs(); strings.HasPrefix(at.Name, model.WorkloadPrefix) {
			links[at.Name], names[at.Index] = at.Index, at.Name
		}
	}
	for i := range addrs {
		name, pods := names[addrs[i].LinkIndex]
		if a, ok := ours(&addrs[i]); ok && pods {
			have = append(have, model.LinkAddr{Link: name, Addr: a})
		}
	}
	slices.SortFunc(have, model.LinkAddr.Compare)
	return links, have, nil
}

// ours reports whether x has the attributes that marked sets, and returns its address.
func ours(x *netlink.Addr) (a netip.Addr, is bool) {
	a, ok := netip.AddrFromSlice(x.IP)
	a = a.Unmap()
	if ones, bits := x.Mask.Size(); !ok || ones != bits || a.Is6() && a.IsLinkLocalUnicast() {
		return a, false
	}
	return a, a.Is4() && x.Scope == unix.RT_SCOPE_HOST || a.Is6() && x.Flags&unix.IFA_F_DEPRECATED != 0
}

var faultFailed = fault.Declare("peering-address-missing", fault.Warning,
	"A pod that is a BGP peer lacks the node's peering address on its link.", "Correct the cause in the message. The agent retries.")
