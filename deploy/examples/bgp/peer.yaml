apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack1-ipv4}
spec:
  nodeSelector: rack == '1'
  peerIP: 172.30.1.1
  asNumber: 65001
