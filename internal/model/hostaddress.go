package model

import "github.com/causeway-net/causeway/internal/numbers"

// HostAddressProtocol marks the local routes of `causeway host-address`. It differs from the protocol of the agent,
// whose cleanup must not cut kubelet off the API server.
const HostAddressProtocol = numbers.HostAddressProtocol
