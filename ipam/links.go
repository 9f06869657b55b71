package ipam

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// The journal can be missing, damaged or older than the kernel's state. The kernel's links are the source of truth
// for which pods run: a link exists from before ADD returns until DEL, or until the pod's network namespace is
// destroyed.

// links holds the host ends of the pods' veth pairs at the agent's start (Config.Links).
type links struct {
	byKey     map[model.AttachmentKey]model.Endpoint
	anonymous map[string]model.Endpoint // links without an owner, by name
}

func newLinks(list []model.Endpoint) *links {
	l := &links{byKey: map[model.AttachmentKey]model.Endpoint{}, anonymous: map[string]model.Endpoint{}}
	for _, link := range list {
		if link.Key == (model.AttachmentKey{}) {
			l.anonymous[link.HostInterface] = link
		} else {
			l.byKey[link.Key] = link
		}
	}
	return l
}

// of returns the link of an endpoint.
func (l *links) of(ep *model.Endpoint) (model.Endpoint, bool) {
	if link, ok := l.byKey[ep.Key]; ok {
		return link, true
	}
	link, ok := l.anonymous[ep.HostInterface]
	return link, ok
}

// routes reports whether a link without an owner has a route to the address.
func (l *links) routes(addr netip.Addr) bool {
	for _, link := range l.anonymous {
		if slices.Contains(link.Addresses, addr) {
			return true
		}
	}
	return false
}

func (at *attached) equal(o *attached) bool {
	return o != nil && reflect.DeepEqual(at.ep, o.ep) && slices.Equal(at.blocks, o.blocks)
}

// olderThan reports whether the journal's record is missing, or lacks a change that the backup has.
func (at *attached) olderThan(copied *attached) bool {
	return at == nil || !at.ep.Wired() && copied.ep.Wired() || at.ep.Standby != copied.ep.Standby || !slices.Equal(at.ep.Addresses, copied.ep.Addresses)
}

// routedBy reports whether the link's routes, if it has any, lead to one of the endpoint's addresses.
func (at *attached) routedBy(link model.Endpoint) bool {
	return at != nil && (len(link.Addresses) == 0 ||
		slices.ContainsFunc(link.Addresses, func(a netip.Addr) bool { return slices.Contains(at.ep.Addresses, a) }))
}

// reconcile corrects the state that was just read from the journal, using the kernel's links and the backup.
func (a *Allocator) reconcile() error {
	if err := a.checkNodeName(); err != nil {
		return err
	}
	if a.links == nil {
		return nil
	}
	a.releaseUnlinked()
	saved := a.backup.load()
	for key, copied := range saved {
		link, ok := a.links.of(&copied.ep)
		at := a.state.endpoints[key]
		if ok && copied.routedBy(link) && at.olderThan(copied) {
			a.log.Warn("journal lacks a running pod; restored from the backup", "attachment", key.String(), "addresses", copied.ep.Addresses)
			a.state.set(copied)
			a.state.whole = false
		}
	}
	for key, link := range a.links.byKey {
		switch at := a.state.endpoints[key]; {
		case !at.routedBy(link):
			a.log.Warn("journal lacks a running pod; it will be restored from the blocks", "attachment", key.String(), "link", link.HostInterface)
			a.state.apply(record{Kind: recDel, Key: &key, At: a.cfg.Now()})
			a.lost[key], a.state.whole = link, false
		case !at.ep.Wired() && len(link.Addresses) > 0:
			at.ep.HostInterface, at.ep.MTU = link.HostInterface, link.MTU
		}
	}
	a.recovering = len(a.lost) > 0
	a.backup.sync(saved, a.state.endpoints)
	return nil
}

// releaseUnlinked releases the endpoints without a link. Their DEL may have succeeded without a journal record.
func (a *Allocator) releaseUnlinked() {
	for key, at := range a.state.endpoints {
		if _, ok := a.links.of(&at.ep); ok {
			continue
		}
		a.log.Info("address released: the pod's link is gone", "attachment", key.String(), "addresses", at.ep.Addresses)
		a.state.apply(record{Kind: recDel, Key: &key, At: a.cfg.Now()})
		// A pod's next sandbox reuses the link name, and the old routes point to that link until the DEL. Remove the
		// old addresses from the new link's list.
		for owner, link := range a.links.byKey {
			if link.HostInterface == at.ep.HostInterface {
				link.Addresses = slices.DeleteFunc(slices.Clone(link.Addresses), func(addr netip.Addr) bool { return slices.Contains(at.ep.Addresses, addr) })
				a.links.byKey[owner] = link
			}
		}
	}
}

// checkNodeName discards a journal that was written under another node name, as on a renamed or cloned host. The
// blocks stay with the old name, which the original of a clone still uses. It returns an error if a pod is still
// running, because that pod uses an address from those blocks.
func (a *Allocator) checkNodeName() error {
	old := a.state.node
	if old == "" || old == a.cfg.Node {
		return nil
	}
	running := a.state.list(func(ep model.Endpoint) bool {
		if a.links == nil {
			return true
		}
		_, ok := a.links.of(&ep)
		return ok
	})
	if len(running) > 0 {
		return fmt.Errorf("it belongs to node %q, which has %d running pods on this host (such as %s), and this is node %q: start with --node-name %s and delete the pods, or reboot the host",
			old, len(running), running[0].Key, a.cfg.Node, old)
	}
	a.log.Warn("the node's name has changed; starting with an empty journal. The IPAMBlocks of the old name are left unchanged", "oldName", old)
	a.state = newState()
	return nil
}
