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
controller: # Git defines all objects, so the controller creates none
  skipDefaults: [IPPool, BGPConfiguration, FelixConfiguration, IPAMConfiguration, KubeControllersConfiguration]
