package controlplane

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultNoSession = fault.Declare("bgp-no-session", fault.Critical,
		"The node has no BGP session.", "Run causewayctl peers, which has the cause for each peer.").HasAlert("CausewayBGPNoSession")
	faultGroupDown = fault.Declare("bgp-peers-down", fault.Critical,
		"All sessions with the routers of one IP family are down, or all with other nodes.", "Run causewayctl peers.").HasAlert("CausewayBGPPeerDown")
	faultHeldBack = fault.Declare("bgp-peer-held-back", fault.Critical,
		"A peer has crashed the speaker, or exceeded its prefix limit. Its routes are missing.",
		"Upgrade the peer, or correct its export policy.").HasAlert("CausewayBGPPeerHeldBack")
	faultUnsendable = fault.Declare("bgp-routes-unsendable", fault.Warning,
		"A peer lacks routes whose attributes do not fit an UPDATE.", "Shorten their AS paths or communities.")
	faultMalformed = fault.Declare("bgp-routes-malformed", fault.Warning,
		"A peer advertises malformed routes, which count as withdrawn.", "Correct the routes at their origin.")
	faultOversized = fault.Declare("bgp-route-too-large", fault.Critical,
		"One of the node's routes has too many attributes, and is not advertised.", "Give it fewer communities.")
	faultUncarried = fault.Declare("bgp-family-not-carried", fault.Critical,
		"No BGP session of the node carries an IP family of its pods.", "Add a BGPPeer or a node address of that family.")
	faultSameAddress = fault.Declare("uplink-not-left", fault.Warning,
		"Traffic stays on a lossy uplink, because two routers have one address.", "Give the routers different addresses.")
	faultGateways = fault.Declare("bgp-gateways-not-followed", fault.Warning,
		"The agent cannot read the default routes, and keeps the known gateways as peers.", "Check the agent's log.")
	faultNoRouter = fault.Declare("service-node-without-router", fault.Warning,
		"A node is selected to advertise Services, and has no session with a router.",
		"Add a BGPPeer for the node, or select other nodes.")
	faultBFD = fault.Declare("bfd-unavailable", fault.Warning,
		"The agent cannot reach the BFD process, so only BGP's hold time detects a silent peer.",
		"Check the container or service that runs causeway bfd.")
	faultNoRealtime = fault.Declare("bfd-not-realtime", fault.Warning,
		"BFD has no real-time priority, so its sessions may go down under load.", "Read the log of causeway bfd.")
	faultHostAddress = fault.Declare("host-address-withdrawn", fault.Warning,
		"The node does not advertise the API server's address.", "Check the node's API server, and the static pod of the address.").CausedBy("bgp-no-session")
	faultHostAddressConflict = fault.Declare("host-address-conflict", fault.Warning,
		"The API server's address has another use.", "Choose an address outside the pools and the subnets of the nodes.")
)
