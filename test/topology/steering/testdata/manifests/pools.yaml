apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods-ipv4}
spec: {cidr: 10.244.0.0/16}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods-ipv6}
spec: {cidr: "fd00:10:244::/64"}
