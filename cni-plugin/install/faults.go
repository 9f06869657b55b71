package install

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultNotWritten = fault.Declare("cni-configuration-not-written", fault.Critical,
		"The agent cannot write the container runtime's network configuration.",
		"Check that the directory of --cni-conf-dir exists and is writable.")
	faultUnused = fault.Declare("cni-configuration-problem", fault.Warning,
		"The container runtime may use another network configuration, or lack a plugin.",
		"Remove or correct the file that the message names.")
)
