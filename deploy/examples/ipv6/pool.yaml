apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods-ipv6}
spec:
  cidr: fd44::/48
