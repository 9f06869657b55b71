apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: shop}
spec:
  cidr: 10.245.0.0/24
  blockSize: 28
  natOutgoing: true
  assignmentMode: Manual
