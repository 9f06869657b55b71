apiVersion: causeway-net.github.io/v1
kind: EgressGateway
metadata:
  name: partner
  namespace: default
  annotations:
    # A directory has no Pods or Namespaces to annotate, so the gateway selects its clients by address.
    causeway-net.github.io/clients: 10.244.0.0/16,fd00:10:244::/64
spec:
  ipPools: [{name: egress-ipv4}, {name: egress-ipv6}]
  addresses: [198.51.100.1, "2001:db8:e::1"]
  template:
    spec:
      nodeSelector: {egress: "true"}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              preference: {matchExpressions: [{key: rack, operator: In, values: ["1"]}]}
