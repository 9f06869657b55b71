package veth

import (
	"encoding/binary"
	"fmt"
	"os"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// maxDeletions limits the RTM_DELLINK requests in progress, because each blocks a thread.
const maxDeletions = 32

// deleteLink deletes a veth pair, and returns when both ends are down and their names are free.
//
// The kernel sends the RTM_DELLINK notification at that point (unregister_netdevice_many_notify, net/core/dev.c). The
// request returns 15 to 40 ms later, because netdev_run_todo waits for RCU callbacks before it frees the memory. That
// wait continues in a goroutine. It holds no RTNL lock, and the kernel completes it even if the agent is killed.
func (w *Wirer) deleteLink(index int) error {
	w.deletions <- struct{}{}
	release := func() { <-w.deletions }
	// The socket's buffer may overflow or the read may fail. The request's result decides then.
	events, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Nonblock: true, Receive: 1 << 20, Groups: []uint{unix.RTNLGRP_LINK}})
	if err != nil {
		release()
		return err
	}
	notifications := os.NewFile(uintptr(events.FD), "netlink")
	defer notifications.Close()
	host, err := openSocket()
	if err != nil {
		release()
		return fmt.Errorf("netlink: %w", err)
	}
	result := make(chan error, 1)
	go func() {
		defer release()
		defer host.Close()
		request := nl.NewNetlinkRequest(unix.RTM_DELLINK, unix.NLM_F_ACK)
		link := nl.NewIfInfomsg(unix.AF_UNSPEC)
		link.Index = int32(index)
		request.AddData(link)
		_, err := host.execute(request, 0)
		result <- err
		notifications.Close() // ends awaitDeletion
	}()
	if awaitDeletion(notifications, index) {
		return nil
	}
	return <-result
}

// awaitDeletion reads link notifications until the link is deleted. It returns false if a read fails.
func awaitDeletion(notifications *os.File, index int) bool {
	// Each notification is one datagram. The read truncates it after struct ifinfomsg.
	var b [unix.SizeofNlMsghdr + unix.SizeofIfInfomsg]byte
	for {
		n, err := notifications.Read(b[:])
		if err != nil {
			return false
		}
		// A bridge sends RTM_DELLINK with the family AF_BRIDGE when it loses a port.
		link := nl.DeserializeIfInfomsg(b[unix.SizeofNlMsghdr:])
		if n == len(b) && binary.NativeEndian.Uint16(b[4:]) == unix.RTM_DELLINK && link.Family == unix.AF_UNSPEC && int(link.Index) == index {
			return true
		}
	}
}
