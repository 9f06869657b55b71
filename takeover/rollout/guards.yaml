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
# agents' rules, and Calico's API server would hide Causeway's objects.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-calico-removed
  labels: {app.kubernetes.io/name: causeway}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: ["*"], resources: [daemonsets], resourceNames: [calico-node], operations: [CREATE]}
      - {apiGroups: [apiregistration.k8s.io], apiVersions: ["*"], resources: [apiservices], resourceNames: [v3.projectcalico.org], operations: [CREATE, UPDATE]}
  validations:
    - expression: request.resource.resource == 'apiservices' && object.spec.?service.orValue(null) == null
      message: Causeway has replaced Calico in this cluster; remove Calico from the tool that installs it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-calico-removed
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-calico-removed, validationActions: [Deny]}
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
      message: the takeover is being finished; when `takeover finish` has ended, change the object in projectcalico.org/v3
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-takeover-freeze
  labels: {app.kubernetes.io/name: causeway}
spec: {policyName: causeway-takeover-freeze, validationActions: [Deny]}
