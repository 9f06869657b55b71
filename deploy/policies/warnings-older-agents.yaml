# Rejects a rule with destination.domains while an agent runs that drops the field. That agent would allow every address.
#
# The parameters are the agents' pods without the label below, so normally there is none. Release 0.4.0 has DNS names
# and lacks the label. Its pods differ from all earlier ones in enableServiceLinks.
#
# Pod is safe as a parameter: the API server runs its informer for service account tokens (kubernetes/kubernetes#130887).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-older-agents
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies]
  matchConditions:
    - name: changed
      expression: request.operation == 'CREATE' || object.?spec != oldObject.?spec
    - name: domains
      expression: dyn(object).?spec.?egress.orValue([]).exists(r, 'domains' in r.?destination.orValue({}))
  validations:
    - expression: >-
        !params.spec.?enableServiceLinks.orValue(true) || params.?status.?phase.orValue('') in ['Failed', 'Succeeded']
      messageExpression: >-
        'spec.egress[].destination.domains would allow every address on the node ' + params.spec.?nodeName.orValue('') +
        ', whose agent ' + params.metadata.name + ' has no DNS names; finish the upgrade of the agents first'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-older-agents
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-older-agents
  validationActions: [Deny]
  paramRef:
    namespace: kube-system
    selector:
      matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
      matchExpressions: [{key: causeway-net.github.io/dns-names, operator: DoesNotExist}]
    parameterNotFoundAction: Allow
