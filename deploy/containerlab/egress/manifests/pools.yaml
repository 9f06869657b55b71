apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods-ipv4}
spec: {cidr: 10.244.0.0/16, natOutgoing: true}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods-ipv6}
spec: {cidr: "fd00:10:244::/64", natOutgoing: true}
---
# Pods that request an address of these pools are not clients of the gateway.
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: others-ipv4}
spec: {cidr: 10.245.0.0/16, natOutgoing: true, assignmentMode: Manual}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: others-ipv6}
spec: {cidr: "fd00:10:245::/64", natOutgoing: true, assignmentMode: Manual}
---
# No node claims a block of these pools.
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: egress-ipv4}
spec: {cidr: 198.51.100.0/28, blockSize: 32, nodeSelector: "!all()"}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: egress-ipv6}
spec: {cidr: "2001:db8:e::/124", blockSize: 128, nodeSelector: "!all()"}
