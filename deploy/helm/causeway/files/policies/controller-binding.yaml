# Restricts the controller's token to the writes that it needs. RBAC cannot limit `create` to one name.
# With the right to create Secrets, the controller could create a bootstrap token, or a token of any other
# ServiceAccount of its namespace.
#
# Other users are not affected: the matchConditions name the controller's ServiceAccount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-namespace
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [secrets, secrets/*], operations: ["*"]}
      - {apiGroups: [coordination.k8s.io], apiVersions: ["*"], resources: [leases, leases/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: |-
        request.resource.resource != 'secrets' || request.operation == 'CREATE' && object.metadata.name == 'causeway-announce'
        && dyn(object).?type.orValue('') == 'Opaque'
      message: the controller may create the Secret causeway-announce, of type Opaque, and write no other
    - expression: |-
        request.resource.resource != 'leases' || request.operation in ['CREATE', 'UPDATE'] && object.metadata.name == 'causeway-controller'
      message: the controller may write the Lease causeway-controller and no other
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-namespace
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-namespace
  validationActions: [Deny]
---
# Services. An address in their status redirects traffic on every node to the Service's pods. The controller
# may write only IP addresses, only for the type LoadBalancer, and no other field.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-services
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [services, services/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  variables:
    - name: status
      expression: dyn(object).?status.orValue({})
    - name: oldStatus
      expression: dyn(oldObject).?status.orValue({})
  validations:
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') == 'status'
      message: the controller may only patch the status subresource of a Service
    - expression: |-
        request.operation != 'UPDATE' || object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.status.all(k, k == 'loadBalancer' || variables.status[?k] == variables.oldStatus[?k])
        && variables.oldStatus.all(k, k == 'loadBalancer' || k in variables.status)
      message: the controller may change .status.loadBalancer of a Service and nothing else
    - expression: |-
        request.operation != 'UPDATE' || variables.status.?loadBalancer.?ingress.orValue([]).all(i,
          i in variables.oldStatus.?loadBalancer.?ingress.orValue([])
          || object.spec.?type.orValue('') == 'LoadBalancer' && i.?hostname.orValue('') == ''
            && isIP(i.?ip.orValue('')) && ip(i.ip).isGlobalUnicast())
      message: the controller may write addresses, and no names, to the status of Services of type LoadBalancer
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-services
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-services
  validationActions: [Deny]
---
# Nodes. The controller copies the agents' autodetection methods to two annotations.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
  validations:
    - expression: |-
        request.operation == 'UPDATE' && request.?subResource.orValue('') == '' && object.?spec == oldObject.?spec
        && object.metadata.?labels == oldObject.metadata.?labels && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.changed.all(k, k in ['causeway-net.github.io/ip-autodetection-method', 'causeway-net.github.io/ip6-autodetection-method'])
      message: the controller may change the annotations of a Node that hold the autodetection methods, and nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-nodes
  validationActions: [Deny]
---
# The configurations named "default". The controller may patch them only to remove itself from their managedFields.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-controller-configurations
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
        operations: [UPDATE]
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: |-
        dyn(object).?spec == dyn(oldObject).?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the controller may change .metadata.managedFields of a configuration and nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-controller-configurations
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-controller-configurations
  validationActions: [Deny]
---
# NodeShards. Agents read the addresses and labels of other nodes from them, so only the controller may write them. This
# policy applies to all other users: a role with wildcards does not suffice. Deleting a NodeShard is harmless.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-nodeshards
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [causeway-net.github.io], apiVersions: ["*"], resources: [nodeshards], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: not-the-controller
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: >-
        request.operation == 'UPDATE' && dyn(object).?index == dyn(oldObject).?index && dyn(object).?nodes == dyn(oldObject).?nodes &&
        dyn(object).?replicas == dyn(oldObject).?replicas
      message: only Causeway's controller may write NodeShards; it copies them from the Nodes, so change the Node, and omit NodeShards from a restore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-nodeshards
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-nodeshards
  validationActions: [Deny]
---
# The status of EgressGateways. Agents advertise its addresses by BGP, so only the controller may write it. This policy
# applies to all other users: a role with wildcards does not suffice.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-egressgateways
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [causeway-net.github.io], apiVersions: ["*"], resources: [egressgateways/status], operations: [UPDATE]}
  matchConditions:
    - name: not-the-controller
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: dyn(object).?status.?addresses == dyn(oldObject).?status.?addresses
      message: only Causeway's controller may write .status.addresses of an EgressGateway; request an address in .spec.addresses
    - expression: dyn(object).?status.?clientNamespaceSelector == dyn(oldObject).?status.?clientNamespaceSelector
      message: only Causeway's controller may write .status.clientNamespaceSelector of an EgressGateway; set it in the spec
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-egressgateways
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-egressgateways
  validationActions: [Deny]
---
# IPAMBlocks. A saved copy lacks the addresses that were given out since, so that they would be given out again (I1).
# This policy applies to all other users.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-ipamblocks-restore
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [ipamblocks], operations: [UPDATE]}
  matchConditions:
    - name: not-causeway
      expression: >-
        request.userInfo.username != 'system:serviceaccount:kube-system:causeway-agent' &&
        request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller'
  validations:
    - expression: object.spec.?sequenceNumber.orValue(0) >= oldObject.spec.?sequenceNumber.orValue(0)
      message: >-
        this IPAMBlock is older than the one in the cluster (.spec.sequenceNumber), and could give one address to two pods;
        omit IPAMBlocks from a restore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-ipamblocks-restore
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-ipamblocks-restore
  validationActions: [Deny]
