package services

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultSharedLocal = fault.Declare("service-address-shared", fault.Warning,
		"Services with traffic policy Local share an address, and lose some connections.",
		"Run their pods on the same nodes, or give each Service its own address.")
	faultForeignAddress = fault.Declare("service-address-foreign", fault.Warning,
		"A Service has another Service's address in externalIPs.", "Give the Service its own address.")
	faultUnread = fault.Declare("services-unread", fault.Warning,
		"The node advertises no Service, because it has not read them.", "Check the agent's rights for Services and EndpointSlices.").CausedBy("datastore-unavailable", "credentials-rejected")
	faultProxy = fault.Declare("service-proxy-unhealthy", fault.Warning,
		"The node withholds Service routes, because its service proxy does not serve them.", "Check kube-proxy on the node.")
	faultDeletion = fault.Declare("node-marked-for-deletion", fault.Info,
		"The node is marked for deletion, and advertises only Services with traffic policy Local.",
		"Remove the taint of the cluster autoscaler if the node stays.")
)
