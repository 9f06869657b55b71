ipPools:
  pods-ipv4: {cidr: 10.244.0.0/16, natOutgoing: true}
  pods-ipv6: {cidr: "fd44::/48"}
bgpConfiguration:
  asNumber: 64512
  nodeToNodeMeshEnabled: false
bgpPeers:
  rack1-ipv4: {nodeSelector: topology.kubernetes.io/zone == 'rack1', peerIP: 172.30.1.1, asNumber: 65001}
  rack1-ipv6: {nodeSelector: topology.kubernetes.io/zone == 'rack1', peerIP: "fd30:0:0:1::1", asNumber: 65001}
  rack2-ipv4: {nodeSelector: topology.kubernetes.io/zone == 'rack2', peerIP: 172.30.2.1, asNumber: 65002}
  rack2-ipv6: {nodeSelector: topology.kubernetes.io/zone == 'rack2', peerIP: "fd30:0:0:2::1", asNumber: 65002}
felixConfiguration:
  flowLogsLocalReporter: Enabled
