# Rejects the DNS names that internal/match/domain rejects, and rules whose names the API server has dropped. These checks
# exceed the cost limit of a CRD's rules, and the CRD of ClusterNetworkPolicy is not Causeway's.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org]
        apiVersions: [v3]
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-policy-domains
  labels: {app.kubernetes.io/name: causeway}
spec:
  policyName: causeway-policy-domains
  validationActions: [Deny]
