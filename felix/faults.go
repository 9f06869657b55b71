package felix

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultUplinks = fault.Declare("uplinks-not-found", fault.Warning,
		"The agent cannot find or configure the links that have the node's addresses.",
		"Check the Node's addresses, the autodetection method and mtuIfacePattern.")
	faultSource = fault.Declare("source-address-missing", fault.Warning,
		"No interface of the node has the configured source address of its routes.", "Add the address, or remove the setting.")
	faultPolicy = fault.Declare("policy-not-written", fault.Critical,
		"The kernel refuses policy. Running pods keep their last rules, and new pods wait.", "Install the module that the message names.").HasAlert("CausewayPolicyFailing")
	faultPolicyWaits = fault.Declare("policy-waiting", fault.Warning,
		"Changes of policy wait for objects that were not read. New pods wait too.",
		"Check the API server, and the agent's rights for the objects in the message.").CausedBy("datastore-unavailable", "credentials-rejected").HasAlert("CausewayPolicyWaiting")
	faultConntrack = fault.Declare("conntrack-unsupported", fault.Critical,
		"The kernel cannot list its connections, so no pod can be attached.", "Install the kernel module nf_conntrack_netlink.")
	faultTunnels = fault.Declare("tunnel-not-programmed", fault.Critical,
		"An IPIP or VXLAN tunnel is missing or outdated.", "Correct the cause in the message. The agent retries.")
	faultUnrouted = fault.Declare("pool-not-routed", fault.Critical,
		"A pool is neither advertised nor encapsulated, so other nodes cannot reach its pods.",
		"Remove disableBGPExport, use VXLAN, or add static routes.")
	faultNATAddress = fault.Declare("nat-address-missing", fault.Critical,
		"No interface of the node has natOutgoingAddress, so pods may get no replies.",
		"Set one of the node's addresses in the FelixConfiguration node.NAME, or add the address to the node's loopback.")
	faultTunnelMTU = fault.Declare("tunnel-mtu-too-large", fault.Warning,
		"A tunnel's configured MTU does not fit the uplink.", "Remove the setting, or raise the uplink's MTU.")
)
