package controller

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/ipam"
)

// This file decides which addresses and blocks of a deleted Node can be released. The sweeper first waits for a grace
// period, because the kubelet may register again. An address that a pod still uses is kept.
//
// While the Node exists, its agent owns the blocks and the stash (preallocated addresses) and frees leaked addresses
// itself (ipam/leaks.go). Agent and controller therefore never decide about the same address.
//
// Tunnel addresses belong to no pod. They are kept while any pod is bound to the node's name, because the machine may
// still be running.

// claims holds the names and addresses of the unfinished pods that are bound to a node.
type claims struct {
	addrs map[netip.Addr]bool
	pods  map[string]bool // namespace/name
}

// claimsOf returns the claims of pods. It skips pods in phase Succeeded or Failed.
func claimsOf(pods []corev1.Pod) claims {
	c := claims{map[netip.Addr]bool{}, map[string]bool{}}
	for i := range pods {
		p := &pods[i]
		if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue
		}
		c.pods[p.Namespace+"/"+p.Name] = true
		for _, ip := range append([]corev1.PodIP{{IP: p.Status.PodIP}}, p.Status.PodIPs...) {
			if a, err := netip.ParseAddr(ip.IP); err == nil {
				c.addrs[a.Unmap()] = true
			}
		}
	}
	return c
}

// hold reports whether the slot s with address a may still be in use by a pod or a tunnel of the node.
func (c claims) hold(a netip.Addr, s ipam.Slot) bool {
	return c.holdsAs(a, s.Attrs) || isTunnel(s) && len(c.pods) > 0
}

// holdsAs reports whether a pod has the address a, or the name in attrs.
func (c claims) holdsAs(a netip.Addr, attrs map[string]string) bool {
	return c.addrs[a] || attrs[ipam.AttrPod] != "" && c.pods[attrs[ipam.AttrNamespace]+"/"+attrs[ipam.AttrPod]]
}

// isTunnel reports whether an allocated slot is a node's tunnel address.
func isTunnel(s ipam.Slot) bool {
	return s.Attrs[ipam.AttrPod] == "" && s.Attrs[ipam.AttrInterface] == "" && !strings.HasPrefix(s.Handle, ipam.StashPrefix)
}

// allocatedTo reports whether the slot is allocated to node.
func allocatedTo(s ipam.Slot, node string) bool { return s.Handle != "" && holderNode(s) == node }

// referencesNode reports whether node owns the block or has an address in it.
func referencesNode(b *ipam.Block, node string) bool {
	return b.Node() == node || slices.ContainsFunc(b.Slots, func(s ipam.Slot) bool { return allocatedTo(s, node) })
}

// sweepResult is the result of sweep.
type sweepResult struct {
	block    *ipam.Block // the new content; nil if unchanged
	released int
	held     int // addresses of the node that are kept because they may be in use
}

// sweep returns a copy of b without the deleted node's unused addresses and without its affinity. If one of the
// node's addresses in b is still in use, affinity and stash are kept: the machine may still be running, advertising
// the block and assigning addresses from the stash.
func sweep(b *ipam.Block, node string, c claims, now time.Time, cooldown time.Duration) sweepResult {
	next := b.Clone()
	var out sweepResult
	var lost []int
	for i, s := range b.Slots {
		switch {
		case holdsPersistent(s, node): // never freed here; see holders.go
			if c.holdsAs(b.Addr(i), s.HolderOn(node)) {
				out.held++
			}
		case !allocatedTo(s, node):
		case c.hold(b.Addr(i), s):
			out.held++
		default:
			lost = append(lost, i)
		}
	}
	for _, i := range lost {
		if out.held > 0 && strings.HasPrefix(b.Slots[i].Handle, ipam.StashPrefix) {
			continue
		}
		free(next, i, now, cooldown)
		out.released++
	}
	disown := b.Node() == node && out.held == 0
	if disown {
		next.Affinity, next.ClaimTime = "", time.Time{}
	}
	if out.released > 0 || disown {
		out.block = next
	}
	return out
}
