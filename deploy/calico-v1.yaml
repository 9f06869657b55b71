# Keeps crd.projectcalico.org/v1 working: kubectl apply --server-side -f calico-v1.yaml
# Made by `make manifests` from deploy/helm/causeway; edit that.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-controller-v1
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller-v1
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
rules:
  # After a takeover, the admission policy causeway-calico-v1-unused refuses the kinds that this rule lacks.
  - apiGroups: [crd.projectcalico.org]
    resources:
      - bgpconfigurations
      - bgpfilters
      - bgppeers
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - ipamconfigs
      - ippools
      - ipreservations
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [get, list, watch]
  - apiGroups: [projectcalico.org]
    resources:
      - bgpconfigurations
      - bgpfilters
      - bgppeers
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - ipamconfigurations
      - ippools
      - ipreservations
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [get, list, watch, create, update, delete]
  # With the group projectcalico.org, this rule would enable causeway-tiered-policies for all users.
  - apiGroups: ["*"]
    resources: [tier.globalnetworkpolicies, tier.networkpolicies, tier.stagedglobalnetworkpolicies, tier.stagednetworkpolicies]
    verbs: [create, update, delete]
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [get, create]}
---
# Helm's client-side apply moves an object to projectcalico.org/v3 without writing it. Only the release's Secret shows that.
# This role has no effect until a RoleBinding grants it in the namespace of such a release.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller-v1-helm
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller-v1
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller-v1}
subjects:
  - {kind: ServiceAccount, name: causeway-controller-v1, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller-v1
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [causeway-controller-v1], verbs: [create, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller-v1
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-v1}
subjects:
  - {kind: ServiceAccount, name: causeway-controller-v1, namespace: kube-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: causeway-controller-v1
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
    spec:
      serviceAccountName: causeway-controller-v1
      priorityClassName: system-cluster-critical
      hostNetwork: true # it must not depend on the pools and policies that it copies
      enableServiceLinks: false
      dnsPolicy: Default
      terminationGracePeriodSeconds: 15
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
        - {key: node.kubernetes.io/network-unavailable, operator: Exists, effect: NoSchedule}
        - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/etcd, operator: Exists}
        - {key: CriticalAddonsOnly, operator: Exists}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: copier
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - calico-v1
            - --namespace=kube-system
            - --log-level=info
          resources:
            requests:
              cpu: 20m
              memory: 48Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
  strategy: {type: Recreate} # a pod marks the Lease as stopped when it ends
---
# Refuses changes of a copy that the copier would revert.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-copies
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [UPDATE, DELETE]
        resources:
          - bgpconfigurations
          - bgpfilters
          - bgppeers
          - felixconfigurations
          - globalnetworkpolicies
          - globalnetworksets
          - hostendpoints
          - ipamconfigurations
          - ippools
          - ipreservations
          - kubecontrollersconfigurations
          - networkpolicies
          - networksets
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
          - tiers
  matchConditions:
    - name: not-the-copier
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller-v1'
    - name: copy
      expression: oldObject.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()
  variables:
    - name: marks
      expression: oldObject.metadata.annotations
    - name: original
      expression: |-
        request.resource.resource.replace('ipamconfigurations', 'ipamconfigs') + '.crd.projectcalico.org ' + string(variables.marks['causeway-net.github.io/calico-v1'])
    - name: fields
      expression: variables.marks[?'causeway-net.github.io/calico-v1-fields'].orValue('').split(',')
    - name: labels
      expression: variables.marks[?'causeway-net.github.io/calico-v1-labels'].orValue('').split(',')
    - name: metadata
      expression: |-
        dyn(request.operation == 'DELETE' ? oldObject : object).metadata
    - name: applied
      expression: |-
        variables.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].hasValue()
        || variables.metadata.?managedFields.orValue([]).exists(m, m.operation == 'Apply')
    # A file of projectcalico.org/v3 may define the object, and its tool must be able to delete it.
    - name: shared
      expression: |-
        variables.applied || 'meta.helm.sh/release-name' in variables.marks
        || variables.marks[?'causeway-net.github.io/calico-v1-record'].orValue('').contains('"shared":true')
  validations:
    - expression: |-
        request.operation != 'DELETE' || variables.shared
        || has(oldObject.metadata.namespace) && has(namespaceObject.metadata.deletionTimestamp)
      messageExpression: "'Causeway copies this object from ' + variables.original + '; delete that original'"
    - expression: |-
        request.operation != 'UPDATE'
        || variables.fields.all(f, f == '*' ? object.?spec == oldObject.?spec : dyn(object).?spec[?f] == dyn(oldObject).?spec[?f])
        && (variables.applied || !object.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()
          || variables.labels.all(k, object.metadata.?labels[?k] == oldObject.metadata.?labels[?k]))
      messageExpression: |-
        'Causeway copies this object from ' + variables.original
        + '; change that original. To move it to projectcalico.org/v3, apply it there unchanged, and then delete the original'
    # The apply of an older dump would erase each record of the file, and the copy would be deleted with its original.
    - expression: |-
        request.operation != 'UPDATE' || !variables.marks[?'causeway-net.github.io/calico-v1-record'].orValue('').contains('"shared":true')
        || object.metadata.?annotations[?'causeway-net.github.io/calico-v1-record'].orValue('"shared":true').contains('"shared":true')
      message: this object was also written in projectcalico.org/v3 since it was saved; omit it from the dump
---
# Warns about the deletions that causeway-calico-v1-copies permits.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-recreated
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: ["*"]
        operations: [DELETE]
        resources:
          - bgpconfigurations
          - bgpfilters
          - bgppeers
          - felixconfigurations
          - globalnetworkpolicies
          - globalnetworksets
          - hostendpoints
          - ipamconfigurations
          - ippools
          - ipreservations
          - kubecontrollersconfigurations
          - networkpolicies
          - networksets
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
          - tiers
  matchConditions:
    - name: not-the-copier
      expression: request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller-v1'
  validations:
    - expression: "!oldObject.metadata.?annotations[?'causeway-net.github.io/calico-v1'].hasValue()"
      message: this object is a copy; it exists again for as long as its original in crd.projectcalico.org/v1 does
---
# A new original replaces the object of that name in projectcalico.org/v3, so the right to create does not suffice.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-originals
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE]
        resources:
          - bgpconfigurations
          - bgpfilters
          - bgppeers
          - felixconfigurations
          - globalnetworkpolicies
          - globalnetworksets
          - hostendpoints
          - ipamconfigs
          - ippools
          - ipreservations
          - kubecontrollersconfigurations
          - networkpolicies
          - networksets
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
          - tiers
  validations:
    - expression: authorizer.requestResource.check('update').allowed() || authorizer.requestResource.check('patch').allowed()
      reason: Forbidden
      message: Causeway's copy of this object can replace one of projectcalico.org/v3; grant this user update or patch on the kind
---
# Keeps the CRDs when Calico's files are pruned, and restricts the copier to this API group.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-group
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], resources: [customresourcedefinitions], operations: [CREATE]}
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: ["*"]
        resources: [customresourcedefinitions]
        operations: [DELETE]
        resourceNames:
          - bgpconfigurations.crd.projectcalico.org
          - bgpfilters.crd.projectcalico.org
          - bgppeers.crd.projectcalico.org
          - felixconfigurations.crd.projectcalico.org
          - globalnetworkpolicies.crd.projectcalico.org
          - globalnetworksets.crd.projectcalico.org
          - hostendpoints.crd.projectcalico.org
          - ipamconfigs.crd.projectcalico.org
          - ippools.crd.projectcalico.org
          - ipreservations.crd.projectcalico.org
          - kubecontrollersconfigurations.crd.projectcalico.org
          - networkpolicies.crd.projectcalico.org
          - networksets.crd.projectcalico.org
          - stagedglobalnetworkpolicies.crd.projectcalico.org
          - stagedkubernetesnetworkpolicies.crd.projectcalico.org
          - stagednetworkpolicies.crd.projectcalico.org
          - tiers.crd.projectcalico.org
  validations:
    - expression: request.operation != 'DELETE' || oldObject.metadata.?annotations[?'causeway-net.github.io/allow-deletion'].orValue('') == 'true'
      message: >-
        Causeway applies the objects of this CRD; keep it, or first run `kubectl causeway takeover finish --calico-v1=false`
        (Helm: calicoV1.enabled=false)
    - expression: |-
        request.userInfo.username != 'system:serviceaccount:kube-system:causeway-controller-v1'
        || object.spec.group == 'crd.projectcalico.org' && !dyn(object).spec.?conversion.?webhook.hasValue()
      message: the copier may only define the group crd.projectcalico.org, without a webhook
---
# Rejects the DNS names that internal/match/domain rejects, and rules whose names the API server has dropped. These checks
# exceed the cost limit of a CRD's rules, and the CRD of ClusterNetworkPolicy is not Causeway's.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies, networksets, globalnetworksets]
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha2]
        operations: [CREATE, UPDATE]
        resources: [clusternetworkpolicies]
  matchConditions:
    - name: changed
      expression: |-
        request.operation == 'CREATE' || object.?spec != oldObject.?spec ||
        object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'] !=
        oldObject.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration']
  variables:
    - name: egress
      expression: dyn(object).?spec.?egress.orValue([])
    - name: destinations # those with names
      expression: variables.egress.map(r, r.?destination.orValue({})).filter(d, 'domains' in d)
    - name: clusterRules # those with names
      expression: variables.egress.filter(r, r.?to.orValue([]).exists(p, has(p.domainNames)))
    - name: lists # of names; the pattern of domainNames admits no space
      expression: |-
        [dyn(object).?spec.?allowedEgressDomains.orValue([])] +
        variables.destinations.filter(d, d.domains != null).map(d, d.domains) +
        variables.clusterRules.map(r, r.to.filter(p, has(p.domainNames)).map(p, p.domainNames.join(' ')).join(' ').split(' '))
    - name: field
      expression: |-
        size(variables.destinations) > 0 ? 'spec.egress[].destination.domains' :
        size(variables.clusterRules) > 0 ? 'spec.egress[].to[].domainNames' : 'spec.allowedEgressDomains'
    - name: applied # the object that a client-side apply has sent in this request, as JSON
      expression: |-
        ['kubectl.kubernetes.io/last-applied-configuration'].map(key,
          oldObject != null && dyn(oldObject).metadata.?annotations[?key] == dyn(object).metadata.?annotations[?key] ? '' :
          dyn(object).metadata.?annotations[?key].orValue(''))[0]
    # Each of these has the invalid names of one kind, and its own cost limit.
    - name: addresses
      expression: |-
        variables.lists.map(l, l.filter(n, isCIDR(n) || isIP(n.endsWith('.') ? n.substring(0, size(n) - 1) : n))).filter(l, size(l) > 0)
    - name: characters
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'[^-\w.*]'))).filter(l, size(l) > 0)
    - name: wildcards
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'[^.]\*|\*([^.]|.*\*|\.?$)'))).filter(l, size(l) > 0)
    - name: lengths
      expression: |-
        variables.lists.map(l, l.filter(n, n.matches(r'(^|\.)\.|^$|[^.]{64}') || size(n) > (n.endsWith('.') ? 254 : 253))).filter(l, size(l) > 0)
  validations:
    - expression: size(variables.addresses) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.addresses[0][0]) +
        ' must be a DNS name; list addresses as networks'
    - expression: size(variables.characters) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.characters[0][0]) +
        ' must be a DNS name such as api.example.org, without a scheme, port, path or other punctuation; write an international name in its xn-- form'
    - expression: size(variables.wildcards) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.wildcards[0][0]) +
        ' must have at most one *, as a whole label that is not the last, as in *.example.org'
    - expression: size(variables.lengths) == 0
      messageExpression: >-
        variables.field + ': ' + strings.quote(variables.lengths[0][0]) +
        ' must consist of labels with 1 to 63 characters, and have at most 253 characters, as in api.example.org or *.example.org'
    - expression: |-
        !variables.applied.contains('"domains":null') && !dyn(object).?spec.?ingress.orValue([]).exists(r, 'domains' in r.?source.orValue({}) || 'domains' in r.?destination.orValue({})) &&
        !variables.egress.exists(r, 'domains' in r.?source.orValue({})) && variables.destinations.all(d, d.domains != null)
      message: "domains is null; list a name or remove the rule"
    - expression: |-
        size(variables.destinations) > 0 || !variables.applied.contains('"domains":[')
      message: >-
        spec.egress[].destination.domains was dropped, so the rule would allow every address;
        use projectcalico.org/v3, and apply the CustomResourceDefinitions of a release that has the field
    - expression: |-
        !variables.destinations.exists(d, (d.?ports.orValue([]) + d.?notPorts.orValue([])).exists(p, type(p) == string && p.matches('[^0-9:]')))
      message: "spec.egress[].destination.domains cannot be combined with named ports; use port numbers"
    - expression: variables.clusterRules.all(r, r.action == 'Accept')
      message: "spec.egress[].to[].domainNames is allowed only in Accept rules; deny other traffic in a later rule"
---
# Catches typos that can never match a packet. A port range with a dash is rejected. A network set with the address
# 0.0.0.0 instead of 0.0.0.0/0 causes a warning. A stored policy with such a port range can still be updated,
# as long as its .spec does not change.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org]
        apiVersions: [v1]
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
  name: causeway-calico-v1-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org]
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
  name: causeway-calico-v1-recreated
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec: {policyName: causeway-calico-v1-recreated, validationActions: [Warn]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-copies
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec: {policyName: causeway-calico-v1-copies, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-originals
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec: {policyName: causeway-calico-v1-originals, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-group
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: calico-v1}
spec: {policyName: causeway-calico-v1-group, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-calico-v1-policy-domains
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-policy-ports
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-calico-v1-policy-ports
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-tiered-policies
  labels: {app.kubernetes.io/name: causeway}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-calico-v1-tiered-policies
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
  validationActions: [Deny]
