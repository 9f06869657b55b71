apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: load-balancers}
spec:
  cidr: 198.51.100.0/24
  allowedUses: [LoadBalancer]
