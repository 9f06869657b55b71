{{- /*
Flux uninstalls the release of a deleted HelmRelease, and no commit can cancel that. It does not uninstall a suspended one.
*/ -}}
{{- if and (.Capabilities.APIVersions.Has "helm.toolkit.fluxcd.io/v2") (not (include "causeway.takeover" .)) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: causeway-helmrelease
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [helm.toolkit.fluxcd.io], apiVersions: ["*"], resources: [helmreleases], operations: [DELETE]}
  matchConditions:
    - name: this-release
      expression: |-
        !has(oldObject.spec.kubeConfig) && oldObject.?status.?history.orValue([]).exists(h,
          h.name == {{ quote .Release.Name }} && h.namespace == {{ quote .Release.Namespace }})
  validations:
    - expression: oldObject.spec.?suspend.orValue(false) == true
      message: >-
        deleting this HelmRelease would remove the pod network. To remove Causeway, set .spec.suspend to true, delete the HelmRelease,
        and run `kubectl causeway uninstall`
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: causeway-helmrelease
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  policyName: causeway-helmrelease
  validationActions: [Deny]
{{- end }}
