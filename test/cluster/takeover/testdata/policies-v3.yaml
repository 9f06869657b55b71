apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: egress, namespace: vxlan}
spec:
  order: 200
  selector: role == 'peer'
  types: [Egress]
  egress:
  - {action: Deny, protocol: UDP, destination: {namespaceSelector: global(), selector: place == 'outside', ports: [7003]}}
  - {action: Allow}
