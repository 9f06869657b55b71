# What ties an agent's token to its node. RBAC lets every agent write Nodes, IPAMBlocks, Events and
# the status of CalicoNodeStatuses; these policies narrow each write to the node that the token was issued for. The
# API server puts that node's name into the user's extra attributes, out of the token itself
# (Kubernetes 1.30 and later), so that a token stolen from one node changes nothing of another.
#
# Other users are not concerned: the matchConditions name the agents' ServiceAccount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: changed
      expression: |-
        variables.annotations.filter(k, variables.oldAnnotations[?k] != variables.annotations[?k])
        + variables.oldAnnotations.filter(k, !(k in variables.annotations))
    - name: status
      expression: dyn(object).status
    - name: oldStatus
      expression: dyn(oldObject).status
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.name == variables.node
      message: an agent may change the Node that its token is bound to and no other
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') in ['', 'status']
      message: an agent may only patch its Node and the Node's status
    - expression: request.operation != 'UPDATE' || object.?spec == oldObject.?spec
      message: an agent may not change .spec of its Node, and so no taints
    - expression: |-
        request.operation != 'UPDATE' || object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may not change labels, finalizers or owners of its Node
    # The list is internal/datastore/node's: what else an annotation can say (AS number, route reflector) is the operator's.
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, k in [
          'projectcalico.org/IPv4Address', 'projectcalico.org/IPv6Address', 'projectcalico.org/IPv4IPIPTunnelAddr',
          'projectcalico.org/Interfaces', 'causeway-net.github.io/egress-ports',
          'projectcalico.org/IPv4VXLANTunnelAddr', 'projectcalico.org/VXLANTunnelMACAddr',
          'projectcalico.org/IPv6VXLANTunnelAddr', 'projectcalico.org/VXLANTunnelMACAddrV6',
          'projectcalico.org/IPv4WireguardInterfaceAddr', 'projectcalico.org/WireguardPublicKey',
          'projectcalico.org/IPv6WireguardInterfaceAddr', 'projectcalico.org/WireguardPublicKeyV6'])
      message: an agent may change the annotations of its Node that hold its addresses and its tunnel endpoints, and no others
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, !k.matches('(Tunnel|WireguardInterface)Addr$') || !(k in variables.annotations)
          || isIP(variables.annotations[k]) && ip(variables.annotations[k]).isGlobalUnicast()
            && ip(variables.annotations[k]).family() == (k.contains('IPv6') ? 6 : 4))
      message: a tunnel address annotation must be a global unicast address of the annotation's IP family
    - expression: |-
        request.operation != 'UPDATE' || variables.changed.all(k, !k.contains('WireguardPublicKey') || !(k in variables.annotations)
          || variables.annotations[k].matches('^[A-Za-z0-9+/]{43}=$'))
      message: a WireGuard key annotation must be 32 bytes in base64
    - expression: |-
        request.operation != 'UPDATE' ||
        variables.status.all(k, k == 'conditions' || k in variables.oldStatus && variables.status[k] == variables.oldStatus[k])
        && variables.oldStatus.all(k, k == 'conditions' || k in variables.status)
        && variables.status.?conditions.orValue([]).filter(c, c.type != 'NetworkUnavailable')
          == variables.oldStatus.?conditions.orValue([]).filter(c, c.type != 'NetworkUnavailable')
      message: an agent may change the condition NetworkUnavailable of its Node's status and nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-nodes
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-nodes
  validationActions: [Deny]
---
# The addresses that other nodes peer with and encapsulate to. An address must be in the Node's
# status, unless the agents have an autodetection method: with cidr= it must be in those networks,
# and the results of other methods cannot be checked. The controller copies the methods from the
# DaemonSet to annotations of the Node, which agents cannot write.
#
# The DaemonSet cannot be a parameter: after the last binding of a built-in parameter kind is
# deleted, the API server never reads that kind again (kubernetes/kubernetes#130887).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-addresses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [nodes, nodes/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: families
      expression: |-
        [{'annotation': 'projectcalico.org/IPv4Address', 'method': 'causeway-net.github.io/ip-autodetection-method'},
         {'annotation': 'projectcalico.org/IPv6Address', 'method': 'causeway-net.github.io/ip6-autodetection-method'}]
    # For each family the addresses that change; none, and "none", take the node out of the mesh and need no proof.
    - name: addresses
      expression: |-
        variables.families.map(f, [object.metadata.?annotations[?f.annotation].orValue('none')].filter(a,
          a != 'none' && a != oldObject.metadata.?annotations[?f.annotation].orValue('none')))
    # Helm puts the methods of its values into the first list, so that a new node does not wait for the controller.
    - name: methods
      expression: |-
        [0, 1].map(i, [["",""][i], oldObject.metadata.?annotations[?variables.families[i].method].orValue('')])
  validations:
    - expression: |-
        request.operation != 'UPDATE' || [0, 1].all(i, variables.addresses[i].all(a, isCIDR(a) && (
          oldObject.?status.?addresses.orValue([]).exists(own, isIP(own.address) && ip(own.address) == cidr(a).ip())
          || variables.methods[i].exists(m, !(m in ['', 'kubernetes-internal-ip', 'none', 'off']) && (!m.startsWith('cidr=')
            || m.substring(5).split(',').exists(n, isCIDR(n.trim()) && cidr(n.trim()).containsIP(cidr(a).ip())))))))
      message: an agent may write an address of its Node that is in .status.addresses, or that the autodetection method of the DaemonSet causeway-agent can find
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-addresses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-addresses
  validationActions: [Deny]
---
# Blocks. An address is free, or rests after its release (an attribute without a handle that
# says since when), or is its attribute's. Writers may number attributes as they like, so
# addresses are compared one by one, through their index. "Foreign" is an attribute of
# another node, or of nobody who can be told. A persistent address is foreign to every agent: an
# agent may change only its own node's holder, and only the controller frees the address.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [ipamblocks, ipamblocks/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: mine
      expression: "'host:' + variables.node"
    # The value of this node's borrower label; a label holds 63 characters.
    - name: borrower
      expression: "size(variables.node) <= 63 ? variables.node : variables.node.substring(0, 62) + '0'"
    - name: affinity
      expression: object.spec.?affinity.orValue('')
    - name: oldAffinity
      expression: oldObject.spec.?affinity.orValue('')
    - name: allocations
      expression: object.spec.allocations
    - name: oldAllocations
      expression: oldObject.spec.allocations
    - name: others
      expression: variables.oldAffinity != '' && variables.oldAffinity != variables.mine
    # For each attribute, whether it is persistent (ipam.Slot.Persistent).
    - name: persistent
      expression: |-
        object.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    - name: oldPersistent
      expression: |-
        oldObject.spec.attributes.map(a,
          (!has(a.secondary) || size(a.secondary) == 0 || a.secondary[?'vmi-name'].orValue('') != '' || a.secondary[?'statefulset'].orValue('') != '')
          && has(a.handle_id) && (a.handle_id.contains('.vmi.') || a.handle_id.contains('.sts.')))
    # For each attribute, whether it is foreign.
    - name: foreign
      expression: |-
        object.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    - name: oldForeign
      expression: |-
        oldObject.spec.attributes.map(a, a.?secondary[?'node'].orValue('') != variables.node
          && !(a.?handle_id.orValue('') == '' && has(a.releasedAt))
          || has(a.alternateOwnerAttrs) || has(a.secondary) && ('vmi-name' in a.secondary || 'statefulset' in a.secondary))
    # For each attribute, whether this node has its only holder.
    - name: heldAlone
      expression: |-
        object.spec.attributes.map(a, has(a.secondary) != has(a.alternateOwnerAttrs)
          && a.?secondary.or(a.?alternateOwnerAttrs)[?'node'].orValue('') == variables.node)
    - name: oldHasForeign
      expression: oldObject.spec.allocations.exists(n, n != null && variables.oldForeign[n])
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?labels.orValue({}) : {}"
    # What the annotation that other nodes make routes of says: the form, the generation, the
    # block, its owner and who holds what is lent of it (internal/datastore/blockroutes).
    - name: owner
      expression: "variables.affinity.matches('^host:[a-zA-Z0-9._-]+$') ? string(variables.affinity).substring(5) : ''"
    - name: holders
      expression: |-
        object.spec.attributes.map(a, a.?handle_id.orValue('') == '' && has(a.releasedAt) ? '' : a.?secondary[?'node'].orValue(''))
    - name: lent
      expression: variables.holders.map(h, h != variables.owner && h.matches('^[a-zA-Z0-9._-]+$'))
    # Kubernetes before 1.33 has no comprehension with an index. The index of an address is first + n, for each
    # first in rows and n in columns.
    - name: columns
      expression: |-
        [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31,
         32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, 62, 63]
    - name: rows
      expression: variables.columns.map(n, n * 64).filter(first, first < size(variables.allocations))
    - name: routes
      expression: |-
        ['1', string(object.metadata.generation), string(object.spec.cidr), variables.owner == '' ? '-' : variables.owner].join(' ')
        + variables.rows.map(first, variables.columns.map(n, first + n).map(i,
          i < size(variables.allocations) && variables.allocations[i] != null && variables.lent[variables.allocations[i]],
          ' ' + string(i) + '=' + variables.holders[variables.allocations[i]]).join('')).join('')
    # By row, the addresses with a change that involves a foreign attribute.
    - name: changed
      expression: |-
        variables.rows.map(first, variables.columns.map(n, first + n).filter(i, i < size(variables.allocations) && !(
          variables.allocations[i] == null || !variables.foreign[variables.allocations[i]]
          ? variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          : variables.oldAllocations[i] != null
            && object.spec.attributes[variables.allocations[i]] == oldObject.spec.attributes[variables.oldAllocations[i]])))
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: "request.operation == 'UPDATE' ? oldObject.metadata.?annotations.orValue({}) : {}"
    - name: hostBits
      expression: "(cidr(object.spec.cidr).ip().family() == 4 ? 32 : 128) - cidr(object.spec.cidr).prefixLength()"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation in ['CREATE', 'UPDATE', 'DELETE'] && request.?subResource.orValue('') == ''
      message: an agent may only create, update and delete IPAMBlocks

    # Create.
    - expression: request.operation != 'CREATE' || variables.affinity == variables.mine
      message: an agent may claim blocks for its own node only; .spec.affinity must be "host:" and the node that the token is bound to
    - expression: |-
        request.operation != 'CREATE' || isCIDR(object.spec.cidr) && string(cidr(object.spec.cidr).masked()) == object.spec.cidr
        && object.metadata.name == object.spec.cidr.replace('.', '-').replace(':', '-').replace('/', '-')
      message: a block's name must be its .spec.cidr, written in the shortest form, with dashes for dots, colons and the slash
    - expression: |-
        request.operation != 'CREATE' || variables.hostBits <= 12
        && size(object.spec.allocations) == [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096][variables.hostBits]
      message: a block must have one element in .spec.allocations for each of its addresses, 4096 at most
    - expression: request.operation != 'CREATE' || object.spec.allocations.all(n, n == null || !variables.foreign[n] || variables.persistent[n] && variables.heldAlone[n])
      message: an agent may attribute addresses to its own node only (.spec.attributes[].secondary.node)
    - expression: |-
        request.operation != 'CREATE' || !object.spec.?deleted.orValue(false)
        && !has(object.metadata.finalizers) && !has(object.metadata.ownerReferences)
      message: a new block may have no finalizers and no owners and must not be marked as deleted

    # Create and update.
    - expression: |-
        request.operation == 'DELETE' || size(object.spec.attributes) <= size(object.spec.allocations)
        && object.spec.allocations.all(n, n == null || n >= 0 && n < size(object.spec.attributes))
        && object.spec.unallocated.all(n, n >= 0 && n < size(object.spec.allocations))
      message: .spec.allocations must be indexes into .spec.attributes, .spec.unallocated into .spec.allocations, and there may be no more attributes than addresses
    - expression: |-
        request.operation == 'DELETE' ||
        variables.labels.all(k, variables.oldLabels[?k] == variables.labels[?k]
          || k.startsWith('causeway-net.github.io/borrower-') && variables.labels[k] == variables.borrower
            && variables.oldLabels[?k].orValue(variables.borrower) == variables.borrower
          || k.startsWith('causeway-net.github.io/handle-') && variables.labels[k] == ''
          || k == 'causeway-net.github.io/ip-family' && variables.labels[k] == string(cidr(object.spec.cidr).ip().family())
          || k == 'causeway-net.github.io/block-size' && variables.labels[k] == string(cidr(object.spec.cidr).prefixLength()))
        && variables.oldLabels.all(k, k in variables.labels || k.startsWith('causeway-net.github.io/handle-')
          || k.startsWith('causeway-net.github.io/borrower-') && variables.oldLabels[k] == variables.borrower)
      message: an agent may set and remove the borrower label of its own node (its value is the node's name), set the labels for a block's IP family, size and persistent handles, and change no other label

    - expression: |-
        request.operation == 'DELETE' ||
        variables.annotations[?'causeway-net.github.io/routes'] == variables.oldAnnotations[?'causeway-net.github.io/routes']
        || variables.annotations[?'causeway-net.github.io/routes'].orValue('') == variables.routes
      message: the annotation causeway-net.github.io/routes must match the address owners in .spec

    # Update.
    - expression: request.operation != 'UPDATE' || object.spec.cidr == oldObject.spec.cidr
      message: a block's .spec.cidr cannot change
    - expression: |-
        request.operation != 'UPDATE' || variables.affinity == variables.oldAffinity
        || !variables.others && variables.affinity in ['', variables.mine]
      message: an agent may not change the owner of another node's block, nor give a block to another node (.spec.affinity)
    - expression: |-
        request.operation != 'UPDATE' || !variables.others
        || object.spec.?affinityClaimTime == oldObject.spec.?affinityClaimTime
        && object.spec.strictAffinity == oldObject.spec.strictAffinity
      message: an agent may change nothing but addresses in another node's block
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?deleted.orValue(false) == oldObject.spec.?deleted.orValue(false)
        || !variables.others && !variables.oldHasForeign
      message: an agent may not mark a block as deleted that is another node's or has addresses of one
    - expression: |-
        request.operation != 'UPDATE' || object.spec.?sequenceNumber.orValue(0) >= oldObject.spec.?sequenceNumber.orValue(0)
        && object.spec.?sequenceNumber.orValue(0) - oldObject.spec.?sequenceNumber.orValue(0) <= 1000
      message: a block's .spec.sequenceNumber must not decrease, or increase by more than 1000
    - expression: |-
        request.operation != 'UPDATE' ||
        variables.annotations.all(k, k == 'causeway-net.github.io/routes' || variables.oldAnnotations[?k] == variables.annotations[?k])
        && variables.oldAnnotations.all(k, k in variables.annotations)
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: an agent may not change other annotations, finalizers or owners of a block
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) == size(variables.oldAllocations) && size(variables.allocations) <= 4096
        && variables.changed.all(row, row.all(i, variables.allocations[i] != null && variables.persistent[variables.allocations[i]] && (
          variables.oldAllocations[i] == null || !variables.oldForeign[variables.oldAllocations[i]]
          ? variables.heldAlone[variables.allocations[i]]
          : variables.oldPersistent[variables.oldAllocations[i]])))
      message: an agent may change addresses that are free or attributed to its own node, and make them only free or its own (.spec.attributes[].secondary.node); only the controller frees a persistent address
    # "now" and "was" are the active and the alternate holder. Only a virtual machine has an alternate.
    - expression: |-
        request.operation != 'UPDATE' || size(variables.allocations) != size(variables.oldAllocations)
        || variables.changed.all(row, row.all(i,
          variables.allocations[i] == null || variables.oldAllocations[i] == null || !variables.oldPersistent[variables.oldAllocations[i]]
          || [object.spec.attributes[variables.allocations[i]]].all(a, [oldObject.spec.attributes[variables.oldAllocations[i]]].all(old,
            a.?handle_id == old.?handle_id && a.?releasedAt == old.?releasedAt
            && (!has(a.alternateOwnerAttrs) || a.alternateOwnerAttrs[?'vmi-name'].orValue('') != '' && a.handle_id.contains('.vmi.'))
            && [[a.?secondary.orValue({}), a.?alternateOwnerAttrs.orValue({})]].all(now,
              [[old.?secondary.orValue({}), old.?alternateOwnerAttrs.orValue({})]].all(was,
                [0, 1].all(k, now[k] == was[k] || [now[k], was[k]].all(h, h[?'node'].orValue(variables.node) == variables.node))
                || now == [was[1], was[0]] && now[0][?'node'].orValue('') == variables.node))))))
      message: an agent may only add, promote or remove its own node's holder of a persistent address

    # Delete.
    - expression: request.operation != 'DELETE' || !variables.others
      message: an agent may not delete another node's block
    - expression: request.operation != 'DELETE' || !variables.oldHasForeign
      message: an agent may not delete a block with addresses of another node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-ipamblocks
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-ipamblocks
  validationActions: [Deny]
---
# CalicoNodeStatus objects, which ask a node how it is.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [projectcalico.org], apiVersions: ["*"], resources: [caliconodestatuses, caliconodestatuses/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation == 'UPDATE' && request.?subResource.orValue('') == 'status'
      message: an agent may write only the status of a CalicoNodeStatus
    - expression: request.operation != 'UPDATE' || oldObject.spec.?node.orValue('') == variables.node
      message: an agent may write a CalicoNodeStatus for the node that its token is bound to and for no other
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-caliconodestatuses
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-caliconodestatuses
  validationActions: [Deny]
---
# Events. Which node a pod is on the policy cannot see, so an event may be about any pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-agent-events
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [events.k8s.io], apiVersions: ["*"], resources: [events, events/*], operations: ["*"]}
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:causeway-agent'
  variables:
    - name: node
      expression: "request.userInfo.?extra['authentication.kubernetes.io/node-name'].orValue([''])[0]"
    - name: regarding
      expression: "request.operation == 'DELETE' ? oldObject.regarding : object.regarding"
  validations:
    - expression: variables.node != ''
      message: the agent's token names no node; use one that is bound to an agent's pod
    - expression: request.operation in ['CREATE', 'UPDATE']
      message: an agent may only create and update events
    - expression: |-
        variables.regarding.?kind.orValue('') == 'Pod'
        || variables.regarding.?kind.orValue('') == 'Node' && variables.regarding.?name.orValue('') == variables.node
        || variables.regarding.?apiVersion.orValue('').startsWith('projectcalico.org/')
      message: an agent may write events about its own Node, about pods and about objects of projectcalico.org
    - expression: request.operation != 'UPDATE' || object.regarding == oldObject.regarding && object.?reportingController == oldObject.?reportingController
      message: an agent may not change what an event is about or who reported it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-agent-events
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: Delete=false}
spec:
  policyName: causeway-agent-events
  validationActions: [Deny]
