# Optional rules for clusters whose namespaces do not trust each other. SECURITY.md explains each.
#
#   kubectl apply --server-side -f deploy/policies/optional/tenants.yaml      (Helm: policies.tenants=true)
#
# The rules apply to all namespaces except kube-system. The label tenant.causeway-net.github.io/RULE=allowed exempts a
# namespace from one rule. Existing values stay, and do not block other changes of their object.
#
# A network administrator is a user who may create GlobalNetworkPolicies. Rules for pods exempt no user, because
# controllers create pods on behalf of tenants. A write to a status can change metadata too, so the rules match it.
#
# Selectors of policies, pools and gateways trust the labels of a Namespace. So do Pod Security and the rules below,
# which is why this rule has no exemption. Helm labels a namespace that it creates with its name.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-namespaces
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [namespaces, namespaces/status, namespaces/finalize]}
  matchConditions:
    - name: not-a-network-administrator
      expression: "!authorizer.group('projectcalico.org').resource('globalnetworkpolicies').check('create').allowed()"
  variables:
    - name: now
      expression: object.metadata.?labels.orValue({})
    - name: old
      expression: "oldObject == null ? {} : oldObject.metadata.?labels.orValue({})"
    - name: labels
      expression: |-
        variables.now.filter(k, variables.old[?k] != variables.now[?k] && !(k in ['kubernetes.io/metadata.name', 'name'] && variables.now[k] == object.metadata.name))
        + variables.old.filter(k, !(k in variables.now))
    - name: nowAnnotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: annotations
      expression: |-
        (variables.nowAnnotations.filter(k, variables.oldAnnotations[?k] != variables.nowAnnotations[?k]) + variables.oldAnnotations.filter(k, !(k in variables.nowAnnotations)))
          .filter(k, k.startsWith('cni.projectcalico.org/') || k.startsWith('egress.projectcalico.org/'))
  validations:
    - expression: |-
        variables.labels.size() == 0
      reason: Forbidden
      messageExpression: |-
        '.metadata.labels: only a network administrator may change ' + variables.labels[0] + ' on a Namespace'
    - expression: |-
        variables.annotations.size() == 0
      reason: Forbidden
      messageExpression: |-
        '.metadata.annotations: only a network administrator may change ' + variables.annotations[0] + ' on a Namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-namespaces
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-namespaces, validationActions: [Deny]}
---
# Selectors that span namespaces can trust labels with the prefix protected.causeway-net.github.io/.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-labels
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/labels, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [pods, pods/status, pods/binding, bindings, serviceaccounts]}
      - {apiGroups: [projectcalico.org, crd.projectcalico.org], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networksets]}
  variables:
    - name: now
      expression: object.metadata.?labels.orValue({})
    - name: old
      expression: "oldObject == null ? {} : oldObject.metadata.?labels.orValue({})"
    - name: refused
      expression: |-
        (variables.now.filter(k, variables.old[?k] != variables.now[?k]) + variables.old.filter(k, !(k in variables.now)))
          .filter(k, k.startsWith('protected.causeway-net.github.io/'))
  validations:
    - expression: |-
        variables.refused.size() == 0
      reason: Forbidden
      messageExpression: |-
        '.metadata.labels: ' + variables.refused[0] + ' is protected; do not set or remove it'
        + ', or have the namespace labelled tenant.causeway-net.github.io/labels=allowed'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-labels
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-labels, validationActions: [Deny]}
---
# These annotations override the Namespace's choice of pools and gateways, and the selectors of pools. Agents and
# Calico's plugin write podIP and podIPs through the status.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-pod-addresses
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/pod-addresses, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [pods, pods/status, pods/binding, bindings]}
  variables:
    - name: now
      expression: object.metadata.?annotations.orValue({})
    - name: old
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: written # the keys that are new or have another value
      expression: variables.now.filter(k, variables.old[?k] != variables.now[?k])
    - name: recorded
      expression: variables.written.filter(k, k in ['cni.projectcalico.org/podIP', 'cni.projectcalico.org/podIPs'])
    - name: refused
      expression: |-
        variables.written.filter(k, k.startsWith('egress.projectcalico.org/') || k in [
          'cni.projectcalico.org/ipAddrs', 'cni.projectcalico.org/ipAddrsNoIpam', 'cni.projectcalico.org/ipv4pools',
          'cni.projectcalico.org/ipv6pools', 'cni.projectcalico.org/allowedSourcePrefixes'])
  validations:
    - expression: |-
        variables.refused.size() == 0
      reason: Forbidden
      messageExpression: |-
        '.metadata.annotations: ' + variables.refused[0] + ' chooses addresses; remove it'
        + ', or have the namespace labelled tenant.causeway-net.github.io/pod-addresses=allowed'
    - expression: |-
        variables.recorded.size() == 0
        || request.?subResource.orValue('') == 'status' && authorizer.group('').resource('pods').subresource('status').check('patch').allowed()
      reason: Forbidden
      messageExpression: |-
        '.metadata.annotations: only the network may write ' + variables.recorded[0] + '; remove it'
        + ', or have the namespace labelled tenant.causeway-net.github.io/pod-addresses=allowed'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-pod-addresses
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-pod-addresses, validationActions: [Deny]}
---
# CVE-2020-8554, and the fields that choose the addresses and BGP attributes of a Service.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-service-addresses
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/service-addresses, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [services, services/status]}
  variables:
    - name: now
      expression: object.metadata.?annotations.orValue({})
    - name: old
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: written # the keys that are new or have another value
      expression: variables.now.filter(k, variables.old[?k] != variables.now[?k])
    - name: refused
      expression: |-
        variables.written.filter(k, k in [
          'projectcalico.org/loadBalancerIPs', 'projectcalico.org/ipv4pools', 'projectcalico.org/ipv6pools',
          'metallb.io/loadBalancerIPs', 'metallb.universe.tf/loadBalancerIPs', 'metallb.io/address-pool', 'metallb.universe.tf/address-pool',
          'kube-vip.io/loadbalancerIPs', 'lbipam.cilium.io/ips', 'io.cilium/lb-ipam-ips',
          'causeway-net.github.io/communities', 'causeway-net.github.io/local-preference'])
  validations:
    - expression: |-
        object.spec.?externalIPs.orValue([]).all(a, oldObject != null && a in oldObject.spec.?externalIPs.orValue([]))
      reason: Forbidden
      message: >-
        .spec.externalIPs can capture the traffic of any address; use the type LoadBalancer,
        or have the namespace labelled tenant.causeway-net.github.io/service-addresses=allowed
    - expression: |-
        object.spec.?loadBalancerIP.orValue('') == '' || oldObject != null && object.spec.?loadBalancerIP == oldObject.spec.?loadBalancerIP
      reason: Forbidden
      message: >-
        .spec.loadBalancerIP can take an address of any pool; remove it,
        or have the namespace labelled tenant.causeway-net.github.io/service-addresses=allowed
    - expression: |-
        variables.refused.size() == 0
      reason: Forbidden
      messageExpression: |-
        '.metadata.annotations: ' + variables.refused[0] + ' chooses addresses or routes; remove it'
        + ', or have the namespace labelled tenant.causeway-net.github.io/service-addresses=allowed'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-service-addresses
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-service-addresses, validationActions: [Deny]}
---
# CVE-2021-25740: endpoints that a user writes can have any address.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-endpoints
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/endpoints, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [endpoints]}
      - {apiGroups: [discovery.k8s.io], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [endpointslices]}
  matchConditions:
    - name: not-a-cluster-wide-writer # such as the controllers of Kubernetes
      expression: |-
        !authorizer.group(request.resource.group).resource(request.resource.resource).subresource(request.?subResource.orValue('')).check('update').allowed()
        && !authorizer.group(request.resource.group).resource(request.resource.resource).subresource(request.?subResource.orValue('')).check('patch').allowed()
  variables:
    - name: service
      expression: object.metadata.?labels[?'kubernetes.io/service-name']
  validations:
    - expression: |-
        oldObject != null && variables.service == oldObject.metadata.?labels[?'kubernetes.io/service-name']
        && dyn(object).?subsets == dyn(oldObject).?subsets && dyn(object).?endpoints == dyn(oldObject).?endpoints && dyn(object).?ports == dyn(oldObject).?ports
      reason: Forbidden
      message: >-
        only Kubernetes may write endpoints; give the Service a selector,
        or have the namespace labelled tenant.causeway-net.github.io/endpoints=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-endpoints
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-endpoints, validationActions: [Deny]}
---
# The cluster's DNS answers the name of an ExternalName Service with any address.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-external-names
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/external-names, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [services]}
  validations:
    - expression: |-
        object.spec.?type.orValue('') != 'ExternalName'
        || oldObject != null && oldObject.spec.?type == object.spec.?type && oldObject.spec.?externalName == object.spec.?externalName
      reason: Forbidden
      message: >-
        .spec.type is ExternalName; let clients use the external name itself,
        or have the namespace labelled tenant.causeway-net.github.io/external-names=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-external-names
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-external-names, validationActions: [Deny]}
---
# Policy takes the addresses and the end of a pod from its status. Nodes advertise the addresses in the status of a Service.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-status
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/status, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [UPDATE], resources: [pods/status, services/status]}
  matchConditions:
    - name: not-a-kubelet
      expression: "!('system:nodes' in request.userInfo.?groups.orValue([]))"
    - name: not-a-cluster-wide-writer # such as the controllers of Kubernetes
      expression: |-
        !authorizer.group(request.resource.group).resource(request.resource.resource).subresource(request.?subResource.orValue('')).check('update').allowed()
        && !authorizer.group(request.resource.group).resource(request.resource.resource).subresource(request.?subResource.orValue('')).check('patch').allowed()
  variables:
    - name: now
      expression: dyn(object).status
    - name: old
      expression: dyn(oldObject).status
  validations:
    - expression: |-
        variables.now.?podIP == variables.old.?podIP && variables.now.?podIPs == variables.old.?podIPs && variables.now.?phase == variables.old.?phase
        && variables.now.?loadBalancer == variables.old.?loadBalancer
      reason: Forbidden
      message: >-
        only Kubernetes may write the addresses and the phase in .status; leave them unchanged,
        or have the namespace labelled tenant.causeway-net.github.io/status=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-status
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-status, validationActions: [Deny]}
---
# A selector that matches a NetworkSet matches all its networks and names. A namespaceSelector alone selects it too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-network-sets
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/network-sets, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [projectcalico.org, crd.projectcalico.org], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networksets]}
  matchConditions:
    - name: not-a-network-administrator
      expression: "!authorizer.group('projectcalico.org').resource('globalnetworkpolicies').check('create').allowed()"
  validations:
    - expression: |-
        oldObject != null && dyn(object).?spec == dyn(oldObject).?spec && object.metadata.?labels == oldObject.metadata.?labels
      reason: Forbidden
      message: >-
        only a network administrator may write a NetworkSet; list the networks in the rules of a policy,
        or have the namespace labelled tenant.causeway-net.github.io/network-sets=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-network-sets
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-network-sets, validationActions: [Deny]}
---
# A tenant's policy comes no earlier than a NetworkPolicy of Kubernetes, which has the order 1000 in the tier default.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-policy-order
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/policy-order, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [projectcalico.org, crd.projectcalico.org], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networkpolicies]}
  matchConditions:
    - name: spec-changes
      expression: oldObject == null || dyn(object).?spec != dyn(oldObject).?spec
    - name: not-a-network-administrator
      expression: "!authorizer.group('projectcalico.org').resource('globalnetworkpolicies').check('create').allowed()"
  validations:
    - expression: |-
        dyn(object).?spec.?tier.orValue('') in ['', 'default']
      reason: Forbidden
      message: >-
        .spec.tier must be default; remove it,
        or have the namespace labelled tenant.causeway-net.github.io/policy-order=allowed
    - expression: |-
        double(dyn(object).?spec.?order.orValue(1000)) >= 1000.0
      reason: Forbidden
      message: >-
        .spec.order is below 1000; raise or remove it,
        or have the namespace labelled tenant.causeway-net.github.io/policy-order=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-policy-order
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-policy-order, validationActions: [Deny]}
---
# Each pair of a peer and a port, or of two ports, can become a kernel rule. Each Service costs every agent a watch.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-tenant-policy-size
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        - {key: tenant.causeway-net.github.io/policy-size, operator: NotIn, values: [allowed]}
    resourceRules:
      - {apiGroups: [projectcalico.org, crd.projectcalico.org], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networkpolicies, stagednetworkpolicies, stagedkubernetesnetworkpolicies]}
      - {apiGroups: [networking.k8s.io], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networkpolicies]}
  matchConditions:
    - name: spec-changes
      expression: oldObject == null || dyn(object).?spec != dyn(oldObject).?spec
    - name: not-a-network-administrator
      expression: "!authorizer.group('projectcalico.org').resource('globalnetworkpolicies').check('create').allowed()"
  variables:
    - name: rules
      expression: dyn(object).?spec.?ingress.orValue([]) + dyn(object).?spec.?egress.orValue([])
  validations:
    - expression: |-
        variables.rules.map(r,
          (1 + size(r.?from.orValue([])) + size(r.?to.orValue([])) + size(r.?source.?ports.orValue([])))
          * (1 + size(r.?ports.orValue([])) + size(r.?destination.?ports.orValue([])))).sum() <= 5000
      reason: Forbidden
      message: >-
        .spec has over 5,000 combinations of peers and ports; use selectors and port ranges,
        or have the namespace labelled tenant.causeway-net.github.io/policy-size=allowed
    - expression: |-
        size(variables.rules.filter(r, r.?source.?services.hasValue() || r.?destination.?services.hasValue())) <= 32
      reason: Forbidden
      message: >-
        .spec has over 32 rules with services; use selectors,
        or have the namespace labelled tenant.causeway-net.github.io/policy-size=allowed
    - expression: |-
        size(dyn(object).?spec.?performanceHints.orValue([])) == 0
      reason: Forbidden
      message: >-
        .spec.performanceHints programs the policy on every node; remove it,
        or have the namespace labelled tenant.causeway-net.github.io/policy-size=allowed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-tenant-policy-size
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-tenant-policy-size, validationActions: [Deny]}
