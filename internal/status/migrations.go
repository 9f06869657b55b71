package status

import "net/netip"

// Migration is a local pod of a virtual machine that takes part in a live migration.
type Migration struct {
	Namespace string       `json:"namespace"`
	Machine   string       `json:"machine"`
	Pod       string       `json:"pod"`
	Addresses []netip.Addr `json:"addresses"`
	// Route is "none" on a standby pod. Otherwise it is the route's preference: "demoted", "normal" or "elevated".
	Route string `json:"route"`
	// Location is "here", "leaving", "arriving" or "elsewhere". It is empty until KubeVirt's objects were read.
	Location string `json:"location,omitempty"`
	// OtherNode has the machine's other pod.
	OtherNode string `json:"otherNode,omitempty"`
	// Connections is the number of connections that were sent to or received from OtherNode.
	Connections int `json:"connections"`
}
