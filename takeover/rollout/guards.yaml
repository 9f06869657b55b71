# Protects Calico's CRDs while the agents use them. Uninstalling Calico's manifest or chart would delete them, and with
# them all IPAMBlocks and policies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-crds
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], resources: [customresourcedefinitions], operations: [DELETE]}
  validations:
    - expression: "!oldObject.metadata.name.endsWith('.crd.projectcalico.org')"
      message: Causeway uses Calico's CRDs during the takeover; run `kubectl causeway takeover finish` or `takeover abort` first
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-crds
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-calico-crds, validationActions: [Deny]}
---
# Keeps Calico from returning after `takeover finish`, by GitOps, Helm, Kubespray or RKE2. calico-node would delete the
# agents' rules, kube-controllers would release addresses, and Calico's API server would hide Causeway's objects. Its
# webhooks would reject all policies, because their server cannot start.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-removed
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: ["*"], resources: [daemonsets, deployments], operations: [CREATE]}
      - {apiGroups: [operator.tigera.io], apiVersions: ["*"], resources: ["*"], operations: [CREATE]}
      - {apiGroups: [apiregistration.k8s.io], apiVersions: ["*"], resources: [apiservices], resourceNames: [v3.projectcalico.org], operations: [CREATE, UPDATE]}
      - {apiGroups: [admissionregistration.k8s.io], apiVersions: ["*"], resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations], operations: [CREATE]}
  variables:
    - name: programs
      expression: "['calico-node', 'calico-typha', 'calico-kube-controllers', 'calico-apiserver', 'calico-webhooks', 'tigera-operator']"
  validations:
    - expression: |-
        request.resource.group == 'apps' && !(object.metadata.name in variables.programs)
          && !dyn(object).spec.template.spec.containers.exists(c, c.name in variables.programs)
        || request.resource.group == 'apiregistration.k8s.io' && dyn(object).spec.?service.orValue(null) == null
        || request.resource.group == 'admissionregistration.k8s.io'
          && !dyn(object).?webhooks.orValue([]).exists(w, w.clientConfig.?service.?name.orValue('') in variables.programs)
      message: Causeway has replaced Calico in this cluster; remove Calico from the tool that installs it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-removed
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-calico-removed, validationActions: [Deny]}
---
# Protects Causeway's CRDs from Calico's native CRDs, which have the same names.
#
# Labels and categories do not identify a CRD: early releases have none, and `kubectl apply` keeps those that its file lacks.
# Both projects set the generator's version, so that annotation always belongs to the schema. Calico's is v0.18.0, and its
# schemas have no description up to 3.32. Clusters keep this policy, so later releases must keep that annotation's value.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-own-crds
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], resources: [customresourcedefinitions], operations: [CREATE, UPDATE, DELETE]}
  variables:
    - name: own
      expression: |-
        (request.operation == 'DELETE' ? oldObject.spec.group : object.spec.group) == 'projectcalico.org'
  validations:
    - expression: |-
        !variables.own || request.operation == 'DELETE' || request.operation == 'UPDATE' && object.spec == oldObject.spec
        || object.metadata.?annotations[?'controller-gen.kubebuilder.io/version'].orValue('') == 'v0.23.0'
          && object.spec.versions.all(v, has(v.schema.openAPIV3Schema.description))
      message: Causeway has replaced Calico in this cluster, and has its own CRDs of projectcalico.org; remove Calico's CRDs from the tool that installs them
    # Calico 3.32's manifests include the CRD of ClusterNetworkPolicy.
    - expression: |-
        request.operation != 'DELETE' || !variables.own && oldObject.metadata.name != 'clusternetworkpolicies.policy.networking.k8s.io'
        || oldObject.metadata.?annotations[?'causeway-net.github.io/allow-deletion'].orValue('') == 'true'
      message: >-
        Causeway has replaced Calico in this cluster, and uses this CRD; keep it. To remove Causeway, run `kubectl causeway uninstall`.
        To delete the CRD with all its objects, annotate it with causeway-net.github.io/allow-deletion=true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-own-crds
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-calico-own-crds, validationActions: [Deny]}
---
# Refuses objects of crd.projectcalico.org that would have no effect. The copier's role shows which kinds are copied, so
# this policy follows the chart's value calicoV1.enabled.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-v1-unused
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE]}
      - {apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], resources: [customresourcedefinitions], operations: [CREATE]}
  matchConditions:
    - name: group
      expression: request.resource.group == 'crd.projectcalico.org' || object.spec.group == 'crd.projectcalico.org'
    - name: not-a-finalizer
      expression: request.operation == 'CREATE' || object.?spec != oldObject.?spec || object.metadata.?finalizers == oldObject.metadata.?finalizers
  variables:
    - name: enabled
      expression: authorizer.serviceAccount('kube-system', 'causeway-controller-v1').group('projectcalico.org').resource('ippools').check('update').allowed()
    - name: copied
      expression: |-
        authorizer.serviceAccount('kube-system', 'causeway-controller-v1').group('crd.projectcalico.org').resource(request.resource.resource).check('watch').allowed()
  validations:
    - expression: variables.enabled
      message: >-
        Causeway has replaced Calico in this cluster, and crd.projectcalico.org/v1 is switched off; use the apiVersion projectcalico.org/v3,
        or run `kubectl causeway takeover finish --calico-v1` (Helm: calicoV1.enabled=true)
    - expression: "!variables.enabled || request.resource.group != 'crd.projectcalico.org' || variables.copied"
      message: Causeway has replaced Calico in this cluster, and does not read this kind in crd.projectcalico.org/v1; use the apiVersion projectcalico.org/v3
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-v1-unused
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-calico-v1-unused, validationActions: [Deny]}
---
# Freezes Calico's objects from the last copy until their deletion. The agents assign addresses from their stash meanwhile.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-takeover-freeze
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: ["*"], operations: ["*"]}
  validations:
    - expression: "false"
      message: the takeover is being finished; repeat the change when `takeover finish` has ended
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-takeover-freeze
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-takeover-freeze, validationActions: [Deny]}
---
# Keeps Calico's configuration as `takeover finish` has validated it, while Calico is stopped and the objects are copied.
# Addresses, status and deletions still pass.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-takeover-hold
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE]}
    excludeResourceRules:
      - {apiGroups: [crd.projectcalico.org], apiVersions: ["*"], resources: [ipamblocks, ipamhandles, blockaffinities], operations: ["*"]}
  matchConditions:
    # The API server names only one of the policies that refuse a request.
    - name: not-a-probe-of-the-freeze
      expression: "!(request.dryRun && object.metadata.?generateName.orValue('') == 'causeway-takeover-freeze-')"
  validations:
    - expression: |-
        request.operation == 'UPDATE' && object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?annotations == oldObject.metadata.?annotations
      message: the takeover is being finished; repeat the change when `takeover finish` has ended
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-takeover-hold
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-takeover-hold, validationActions: [Deny]}
