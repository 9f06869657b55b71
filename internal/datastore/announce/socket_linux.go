package announce

import "golang.org/x/sys/unix"

// forceReceiveBuffer is the socket option that sets a receive buffer above net.core.rmem_max.
const forceReceiveBuffer = unix.SO_RCVBUFFORCE
