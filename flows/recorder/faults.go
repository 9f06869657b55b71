package recorder

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultNotRecorded = fault.Declare("flows-not-recorded", fault.Warning,
		"Flow records are enabled, and the node records none.", "Correct the cause in the message. The agent retries.")
	faultNotStored = fault.Declare("flows-not-stored", fault.Warning,
		"Flow records cannot be written to the disk.", "Free space in the state directory.")
	faultIncomplete = fault.Declare("flows-incomplete", fault.Warning,
		"Some connections are missing from the flow records.", "Check the agent's CPU limit, and the sysctls that the message names.")
)
