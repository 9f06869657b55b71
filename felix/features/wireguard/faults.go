package wireguard

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultFailed = fault.Declare("wireguard-not-programmed", fault.Critical,
		"The node's WireGuard device, routes or rules are missing or outdated.", "Correct the cause in the message. The agent retries.")
	faultNoKey = fault.Declare("wireguard-no-key", fault.Critical,
		"Another node has no WireGuard key, so its pods' traffic is dropped or not encrypted.", "Run causewayctl status on that node.").HasAlert("CausewayWireGuardPeersMissing")
	faultNoHandshake = fault.Declare("wireguard-no-handshake", fault.Critical,
		"Another node does not reply through WireGuard.", "Check that it runs, and that WireGuard's UDP port is open in both directions.").CausedBy("wireguard-not-programmed", "bgp-no-session").HasAlert("CausewayWireGuardPeersMissing")
	faultMTU = fault.Declare("wireguard-mtu", fault.Warning,
		"The path between two nodes is too narrow for WireGuard's packets.", "Raise the MTU of the path, or lower wireguardMTU.")
	faultPool = fault.Declare("wireguard-pool-shared", fault.Warning,
		"A pool has addresses of other machines, so some traffic is dropped or not encrypted.",
		"Use a pool outside the subnets of the nodes.")
	faultOld = fault.Declare("wireguard-old-connections", fault.Warning,
		"Connections from before the tunnel are dropped or not encrypted.", "Restart their clients.")
	faultRequired = fault.Declare("wireguard-required-mismatch", fault.Warning,
		"WireGuard's required mode differs from the FelixConfiguration.", "Apply a valid FelixConfiguration, or finish the takeover.")
)
