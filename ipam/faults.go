package ipam

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultNoAddress = fault.Declare("no-address", fault.Critical,
		"New pods on the node get no address.", "Add an IPPool, or raise the limit that the message names.")
	faultBlocksUnread = fault.Declare("blocks-unread", fault.Warning,
		"The agent has not read the node's IPAMBlocks.", "Check the datastore, and the agent's right to list IPAMBlocks.").CausedBy("datastore-unavailable", "credentials-rejected")
)
