# Who may write policies into which tier, by Calico's "Configure RBAC for tiered policies": beside
# the right to the kind, `get` of the Tier, and the verb (create, update, delete) on tier.KIND of
# projectcalico.org, such as tier.networkpolicies, for the name TIER.*, TIER.POLICY or, as Calico has it
# since policies need no prefix (apiserver/pkg/registry/projectcalico/authorizer), POLICY. Who moves a policy
# needs that for both tiers.
#
# It holds in a cluster in which some ClusterRole has rules for tier.KIND; without any, the right to
# the kind is enough for every tier. CEL cannot list, but a policy is evaluated once for each of
# its parameters, which are all ClusterRoles, and one refusal is enough.
#
# ClusterRole is the only built-in kind that is safe as a parameter here. The RBAC authorizer starts its
# informer, so deleting the binding does not stop it (kubernetes/kubernetes#130887). Every cluster has
# ClusterRoles, so the binding denies if it finds none.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  variables:
    - name: tiered
      expression: |-
        params.rules != null && params.rules.exists(r, 'projectcalico.org' in r.?apiGroups.orValue([]) && r.?resources.orValue([]).exists(x, x.startsWith('tier.')))
    - name: policy # as it is to be, or was
      expression: "request.operation == 'DELETE' ? dyn(oldObject) : dyn(object)"
    - name: tier
      expression: "variables.policy.?spec.?tier.orValue('') == '' ? 'default' : variables.policy.spec.tier"
    - name: oldTier
      expression: |-
        request.operation != 'UPDATE' ? variables.tier : dyn(oldObject).?spec.?tier.orValue('') == '' ? 'default' : dyn(oldObject).spec.tier
    - name: within # a namespace; empty for a global policy
      expression: variables.policy.metadata.?namespace.orValue('')
    - name: kind
      expression: "'tier.' + request.resource.resource"
    - name: verb
      expression: request.operation.lowerAscii()
    # Each in a variable of its own: an expression may ask the authorizer twice.
    - name: seesTier
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.tier).check('get').allowed()
    - name: wholeTier
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.tier + '.*').check(variables.verb).allowed()
    - name: onePolicy
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name((variables.policy.metadata.name.startsWith(variables.tier + '.') ? '' : variables.tier + '.') + variables.policy.metadata.name)
          .check(variables.verb).allowed()
    - name: bareName
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.policy.metadata.name).check(variables.verb).allowed()
    - name: seesOldTier
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.oldTier).check('get').allowed()
    - name: wholeOldTier
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name(variables.oldTier + '.*').check(variables.verb).allowed()
    - name: oneOldPolicy
      expression: |-
        authorizer.group('projectcalico.org').resource(variables.kind).namespace(variables.within)
          .name((variables.policy.metadata.name.startsWith(variables.oldTier + '.') ? '' : variables.oldTier + '.') + variables.policy.metadata.name)
          .check(variables.verb).allowed()
  validations:
    - expression: "!variables.tiered || variables.seesTier && (variables.wholeTier || variables.onePolicy || variables.bareName)"
      reason: Forbidden
      messageExpression: |-
        'User "' + request.userInfo.username + '" cannot ' + variables.verb + ' ' + request.resource.resource + '.projectcalico.org in tier "' + variables.tier
        + '": it takes get of that Tier, and ' + variables.verb + ' of ' + variables.kind + ' for the name ' + variables.tier + '.*'
    - expression: "!variables.tiered || variables.oldTier == variables.tier || variables.seesOldTier && (variables.wholeOldTier || variables.oneOldPolicy || variables.bareName)"
      reason: Forbidden
      messageExpression: |-
        'User "' + request.userInfo.username + '" cannot take ' + request.resource.resource + '.projectcalico.org out of tier "' + variables.oldTier
        + '": it takes get of that Tier, and ' + variables.verb + ' of ' + variables.kind + ' for the name ' + variables.oldTier + '.*'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-tiered-policies
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
  validationActions: [Deny]
---
# The tiers that every cluster has, in Calico's names of today and of before. Others can be
# deleted; a finalizer of the controller's keeps them while they have policies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-builtin-tiers
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [tiers], operations: [DELETE]}
  validations:
    - expression: "!(oldObject.metadata.name in ['default', 'kube-admin', 'kube-baseline', 'adminnetworkpolicy', 'baselineadminnetworkpolicy'])"
      messageExpression: "'the tier ' + oldObject.metadata.name + ' is built in and cannot be deleted'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-builtin-tiers
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-builtin-tiers
  validationActions: [Deny]
