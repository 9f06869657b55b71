package link

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/causeway-net/causeway/internal/kernel/drift"
)

// podLinkPrefix is the name prefix of a pod's host-side veth.
const podLinkPrefix = "cali"

// forwardOnLinks enables forwarding on the uplinks and, if pods is true, on the pods' links. It leaves other links
// unchanged, because an operator may have disabled forwarding there on purpose.
//
// A link's IPv4 setting controls whether packets that arrive on it are forwarded. Its IPv6 setting only sets the router
// flag in neighbour advertisements, which pods need.
func (u *Uplinks) forwardOnLinks(seen []seenLink, uplinks []string, pods bool) error {
	var errs []error
	for _, l := range seen {
		var families []string
		if slices.Contains(uplinks, l.Name) {
			families = []string{"ipv4"}
		} else if pods && l.Kind == "veth" && strings.HasPrefix(l.Name, podLinkPrefix) {
			families = []string{"ipv4", "ipv6"}
		}
		for _, family := range families {
			name := "net/" + family + "/conf/" + l.Name + "/forwarding"
			if u.sys.Read(name) != "0" {
				continue
			}
			if err := u.sys.Set(name, "1"); !errors.Is(err, fs.ErrNotExist) { // ErrNotExist: the link was deleted
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// watchForwarding starts a resync whenever forwarding is switched off, globally or for a link.
func (u *Uplinks) watchForwarding(ctx context.Context, running *sync.WaitGroup) error {
	w := drift.Watcher{Log: u.log, Kinds: drift.Sysctl, Repair: u.loop.PokeResync, Concerns: func(c drift.Change) bool {
		return c.ForwardingOff || c.Kind == drift.Lost
	}}
	if err := w.Start(); err != nil {
		return err
	}
	running.Go(func() { <-ctx.Done(); w.Stop() })
	return nil
}
