package source

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultUnavailable = fault.Declare("datastore-unavailable", fault.Warning,
		"The agent cannot read the datastore. Its last state stays applied.",
		"Check the API server, the route to it, and the agent's rights.").HasAlert("CausewayDatastoreDown")
	faultPodsOutdated = fault.Declare("pods-outdated", fault.Warning,
		"Policy may use outdated pods of other nodes.", "Check the controller and the API server.")
	faultPodStream = fault.Declare("pod-stream-unreachable", fault.Warning,
		"The agent watches all pods, because it cannot use the controller's stream.",
		"Check the controller, and allow TCP from the node to its port.")
)
