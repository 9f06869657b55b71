# Catches typos that can never match a packet. A port range with a dash is rejected. A network set with the address
# 0.0.0.0 instead of 0.0.0.0/0 causes a warning. A stored policy with such a port range can still be updated,
# as long as its .spec does not change.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  matchConditions:
    - name: changed
      expression: request.operation == 'CREATE' || object.?spec != oldObject.?spec
  validations:
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?source.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].source.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].source.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.notPorts: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.ports: a range is written 80:90; 80-90 matches no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.notPorts: a range is written 80:90; 80-90 matches no port"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-ports
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-warnings-networksets-any
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networksets, globalnetworksets]
  validations:
    - expression: |-
        !object.?spec.?nets.orValue([]).exists(n, n in ['0.0.0.0', '::'])
      message: "spec.nets has 0.0.0.0 or ::, which is a single address; to match all addresses, write 0.0.0.0/0 or ::/0"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-warnings-networksets-any
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-warnings-networksets-any
  validationActions: [Warn]
