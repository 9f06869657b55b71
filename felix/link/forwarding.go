package link

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/nlmsg"
)

// podLinkPrefix is the name prefix of a pod's host-side veth.
const podLinkPrefix = "cali"

// netconfaForwarding is NETCONFA_FORWARDING of include/uapi/linux/netconf.h.
const netconfaForwarding = 2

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
	return follow(ctx, running, u, "sysctls", subscribeNetconf, func(message []byte) bool {
		if forwardingOff(message) {
			u.loop.PokeResync()
		}
		return false
	})
}

// subscribeNetconf sends the body of each RTM_NEWNETCONF to ch. It closes ch when stop is closed
// or a notification was lost.
func subscribeNetconf(ch chan []byte, stop chan struct{}, lost func(error)) error {
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV6_NETCONF)
	if err != nil {
		return err
	}
	go func() {
		<-stop
		s.Close()
	}()
	go func() {
		defer close(ch)
		for {
			messages, _, err := s.Receive()
			if err != nil {
				lost(err)
				return
			}
			for _, m := range messages {
				if m.Header.Type == unix.RTM_NEWNETCONF {
					ch <- m.Data
				}
			}
		}
	}()
	return nil
}

func forwardingOff(message []byte) bool {
	const header = 4 // struct netconfmsg, padded
	for kind, data := range nlmsg.Attributes(message[min(header, len(message)):]) {
		if kind == netconfaForwarding && len(data) == 4 {
			return binary.NativeEndian.Uint32(data) == 0
		}
	}
	return false
}
