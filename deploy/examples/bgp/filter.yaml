apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: tor}
spec:
  importV4:
    - {action: Accept, cidr: 10.244.0.0/16, matchOperator: In}
    - {action: Reject}
  exportV4:
    - action: Accept
      cidr: 10.244.0.0/16
      matchOperator: In
      operations: [{addCommunity: {value: "65001:100"}}]
