apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: late}
spec:
  order: 50
  selector: role == 'peer'
  types: [Ingress]
  ingress:
  - {action: Deny, protocol: UDP, destination: {ports: [7004]}}
