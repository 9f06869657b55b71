package announce

import "golang.org/x/sys/unix"

// macOS has no SO_RCVBUFFORCE. causewayctl imports this package there for the type Status.
const forceReceiveBuffer = unix.SO_RCVBUF
