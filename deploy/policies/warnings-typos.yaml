# What a policy can say and never match is a typing error: a range of ports that is written with a dash is refused, and
# the address 0.0.0.0 in place of the network 0.0.0.0/0, in a network set, is warned of. Policies that are stored already can be
# changed in everything but .spec.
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
      message: "spec.ingress[].source.ports: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].source.notPorts: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.ports: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?ingress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.ingress[].destination.notPorts: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.ports: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?source.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].source.notPorts: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?ports.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.ports: a range is written 80:90; 80-90 names no port"
    - expression: |-
        !object.?spec.?egress.orValue([]).exists(r, r.?destination.?notPorts.orValue([]).exists(p, type(p) == string && p.matches('^[0-9]+-[0-9]+$')))
      message: "spec.egress[].destination.notPorts: a range is written 80:90; 80-90 names no port"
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
      message: spec.nets has a single address that nobody has; all addresses are 0.0.0.0/0 and ::/0
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-warnings-networksets-any
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-warnings-networksets-any
  validationActions: [Warn]
