{{- /* The objects that the values describe, as JSON: {"KIND/NAME": object}. With --reuse-values each value may be missing. */ -}}
{{- define "causeway.objects" -}}
{{- $specs := dict "IPPool" .Values.ipPools "BGPPeer" .Values.bgpPeers }}
{{- range $kind, $spec := dict "BGPConfiguration" .Values.bgpConfiguration "FelixConfiguration" .Values.felixConfiguration "IPAMConfiguration" .Values.ipamConfiguration }}
{{- $_ := set $specs $kind (dict "default" $spec) }}
{{- end }}
{{- with .Values.kubeControllersConfiguration }}
{{- /* The CRD requires "controllers". */}}
{{- $_ := set $specs "KubeControllersConfiguration" (dict "default" (merge (deepCopy .) (dict "controllers" dict))) }}
{{- end }}
{{- $objects := dict }}
{{- range $kind, $named := $specs }}
{{- range $name, $spec := $named }}
{{- if $spec }}
{{- /* Deleting an Application of Argo CD must not cut off the pods. */}}
{{- $annotations := dict "argocd.argoproj.io/sync-options" "Delete=false" }}
{{- if eq $kind "IPPool" }}
{{- /*
`helm uninstall` must keep a pool for the next installation, and an upgrade must delete a pool that the values lack.
Only the uninstall ignores the case of this value. TestChartObjects checks that with Helm 3 and 4.
*/}}
{{- $_ := set $annotations "helm.sh/resource-policy" "Keep" }}
{{- end }}
{{- $metadata := dict "name" $name "annotations" $annotations }}
{{- $_ := set $objects (printf "%s/%s" $kind $name) (dict "apiVersion" "projectcalico.org/v3" "kind" $kind "metadata" $metadata "spec" $spec) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $objects (include "causeway.takeover" .) }}
{{- fail (printf "takeover.enabled: Calico's objects apply until `kubectl causeway takeover finish`; set the values for %s afterwards" (keys $objects | sortAlpha | join ", ")) }}
{{- end }}
{{- toJson $objects }}
{{- end }}

{{- /* The kinds whose default objects the controller must not create, separated by spaces. It would race with Helm. */ -}}
{{- define "causeway.skippedDefaults" -}}
{{- $kinds := .Values.controller.skipDefaults | default list }}
{{- range include "causeway.objects" . | fromJson }}
{{- $servesPods := and (eq .kind "IPPool") (has "Workload" (.spec.allowedUses | default (list "Workload"))) }}
{{- if or $servesPods (hasSuffix "Configuration" .kind) }}
{{- $kinds = append $kinds .kind }}
{{- end }}
{{- end }}
{{- $kinds | uniq | sortAlpha | join " " }}
{{- end }}
