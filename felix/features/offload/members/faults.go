package members

import "github.com/causeway-net/causeway/internal/fault"

// FaultInactive is the fault of both paths.
var FaultInactive = fault.Declare("offload-inactive", fault.Warning,
	"Flow offload is enabled, and some or all connections take the normal path.",
	"Install the module or remove the cause that the message names, or disable the offload.")
