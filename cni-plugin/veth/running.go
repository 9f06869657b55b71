package veth

import (
	"time"

	"golang.org/x/sys/unix"
)

// maxActivation is the interval of the kernel's link watcher.
const maxActivation = time.Second

// awaitRunning waits until the host end can transmit. The link watcher activates it some time after the pod end is up
// (net/core/link_watch.c). An earlier ARP request is dropped, which delays the pod's first connection by a second.
//
// A timeout is no error, because the link still becomes active.
func awaitRunning(host *socket, index int) {
	for began := time.Now(); time.Since(began) < maxActivation; time.Sleep(time.Millisecond) {
		link, err := host.LinkByIndex(index)
		if err != nil || link.Attrs().RawFlags&unix.IFF_RUNNING != 0 {
			return
		}
	}
}
