ipPools:
  pods-ipv4: {cidr: 10.244.0.0/16, natOutgoing: true}
  pods-ipv6: {cidr: "fd44::/48"}
bgpConfiguration:
  asNumber: 64512
  nodeToNodeMeshEnabled: false
bgpPeers:
  tor: {peerDefaultGateway: DualStack}
felixConfiguration:
  flowLogsLocalReporter: Enabled
