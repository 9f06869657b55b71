# Implements Calico's "Configure RBAC for tiered policies". In addition to access to the policy's kind,
# a user needs `get` on the Tier, and the verb (create, update, delete) on tier.KIND of projectcalico.org,
# such as tier.networkpolicies. The resource name is TIER.*, TIER.POLICY or POLICY. Calico accepts the last form
# because policy names need no tier prefix (apiserver/pkg/registry/projectcalico/authorizer). Moving a policy
# requires these permissions for both tiers.
#
# The check applies only if some ClusterRole has rules for tier.KIND. Otherwise access to the kind is
# enough for every tier. CEL cannot list objects, so all ClusterRoles are parameters: the policy is
# evaluated once for each, and one denial rejects the request.
#
# ClusterRole is one of the few built-in kinds that are safe as a parameter. The RBAC authorizer starts its
# informer, so deleting the binding does not stop it (kubernetes/kubernetes#130887). Every cluster has
# ClusterRoles, so the binding denies if it finds none.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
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
    - name: policy # the new object, or the old one for a deletion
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
    # Each check has its own variable, because one expression may call the authorizer only twice.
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
        + '": this requires get on that Tier, and ' + variables.verb + ' on ' + variables.kind + ' for the name ' + variables.tier + '.*'
    - expression: "!variables.tiered || variables.oldTier == variables.tier || variables.seesOldTier && (variables.wholeOldTier || variables.oneOldPolicy || variables.bareName)"
      reason: Forbidden
      messageExpression: |-
        'User "' + request.userInfo.username + '" cannot take ' + request.resource.resource + '.projectcalico.org out of tier "' + variables.oldTier
        + '": this requires get on that Tier, and ' + variables.verb + ' on ' + variables.kind + ' for the name ' + variables.oldTier + '.*'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-tiered-policies
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
  validationActions: [Deny]
---
# Protects the built-in tiers, under their current and former Calico names. Other tiers can be
# deleted, but the controller's finalizer keeps them while they have policies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-builtin-tiers
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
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
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-builtin-tiers
  validationActions: [Deny]
