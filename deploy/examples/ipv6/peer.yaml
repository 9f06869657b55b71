apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack1-ipv6}
spec:
  nodeSelector: rack == '1'
  peerIP: fd30:0:0:1::1
  asNumber: 65001
