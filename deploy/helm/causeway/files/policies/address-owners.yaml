# Keeps a user who may only write pods from taking a workload's persistent addresses. virt-controller accepts any pod with
# an instance's UID in its ownerReferences, and a StatefulSet adopts any matching pod, so agents cannot detect a forged one.
#
# The policy applies only to pods of a VirtualMachineInstance, and to pods that request persistent addresses.
# It checks rights instead of names, so controllers and backup tools pass with any identity.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-address-owners
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: # a write of the status can change labels and annotations
      - {apiGroups: [""], apiVersions: [v1], resources: [pods, pods/status], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: claims-addresses
      expression: |-
        object.metadata.?annotations[?'causeway-net.github.io/persistent-addresses'].orValue('') == 'true'
        || object.metadata.?ownerReferences.orValue([]).exists(r,
          r.kind == 'VirtualMachineInstance' && r.apiVersion == 'kubevirt.io/v1' && r.?controller.orValue(false))
  variables:
    # The new pod, and in an update the old one.
    - name: pods
      expression: "request.operation == 'CREATE' ? [object] : [object, oldObject]"
    - name: instances
      expression: |-
        variables.pods.map(p, p.metadata.?ownerReferences.orValue([])
          .filter(r, r.kind == 'VirtualMachineInstance' && r.apiVersion == 'kubevirt.io/v1' && r.?controller.orValue(false))
          .map(r, r.name + '/' + r.uid))
    - name: annotations
      expression: variables.pods.map(p, p.metadata.?annotations[?'causeway-net.github.io/persistent-addresses'].orValue(''))
    - name: migrations
      expression: variables.pods.map(p, p.metadata.?labels[?'kubevirt.io/migrationJobUID'].orValue(''))
    - name: unchanged
      expression: |-
        request.operation == 'UPDATE' && variables.instances[0] == variables.instances[1]
        && variables.annotations[0] == variables.annotations[1] && variables.migrations[0] == variables.migrations[1]
  validations:
    - expression: |-
        variables.unchanged || size(variables.instances[0]) == 0
        || authorizer.group('kubevirt.io').resource('virtualmachineinstances').namespace(request.namespace).check('update').allowed()
      reason: Forbidden
      message: >-
        a pod with a VirtualMachineInstance in metadata.ownerReferences gets that machine's addresses;
        remove the reference, or obtain the right to update virtualmachineinstances in the namespace
    - expression: |-
        variables.unchanged || size(variables.instances[0]) > 0
        || authorizer.group('apps').resource('statefulsets').subresource('status').namespace(request.namespace).check('update').allowed()
        || authorizer.group('apps').resource('statefulsets').namespace(request.namespace).check('update').allowed()
      reason: Forbidden
      message: >-
        the annotation causeway-net.github.io/persistent-addresses belongs in the pod template of a StatefulSet;
        remove it, or obtain the right to update statefulsets in the namespace
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-address-owners
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-address-owners
  validationActions: [Deny]
