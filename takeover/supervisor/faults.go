package supervisor

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultObstacle = fault.Declare("takeover-obstacle", fault.Warning,
		"A node cannot be taken over from Calico, or returned to it.", "Run kubectl causeway takeover status, and correct the cause.")
	faultLeaked = fault.Declare("takeover-leaked-address", fault.Info,
		"Calico has leaked an address on the node.", "Let calico-kube-controllers free it.")
)
