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
{{- $metadata := dict "name" $name }}
{{- if eq $kind "IPPool" }}
{{- /* A deleted pool gives no more addresses, and while it has blocks it can be neither restored nor created again. */}}
{{- $_ := set $metadata "annotations" (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false") }}
{{- end }}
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

{{- /*
Divides the objects between the release's manifest and the hook "adopt". The result is JSON with the maps "manifest" and "adopt".

Helm refuses an object that exists without the release's annotations, such as one that the controller created. If it has
them, but is not in the previous manifest, Helm 3 accepts it and does not apply its spec. The hook handles both cases:

  the object in the cluster                        manifest  hook
  is missing, or belongs to another release        yes       no
  has no release                                   no        yes
  has this release, not in the previous manifest   yes       yes
  is in the previous manifest                      yes       no

An annotation of the controller's Deployment lists the previous manifest. Without a cluster, as in `helm template`, lookup
finds nothing, and all objects are in the manifest.
*/ -}}
{{- define "causeway.objectPlan" -}}
{{- $objects := include "causeway.objects" . | fromJson }}
{{- $plan := dict "manifest" (deepCopy $objects) "adopt" dict }}
{{- $kinds := list }}
{{- range $objects }}{{ $kinds = append $kinds .kind }}{{ end }}
{{- $previous := list }}
{{- if $objects }}
{{- $previous = lookup "apps/v1" "Deployment" .Release.Namespace "causeway-controller" | dig "metadata" "annotations" "causeway-net.github.io/chart-objects" "" | splitList "," }}
{{- end }}
{{- $owner := dict "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace }}
{{- range $kind := uniq $kinds }}
{{- if lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (printf "%ss.projectcalico.org" (lower $kind)) }}
{{- range (lookup "projectcalico.org/v3" $kind "" "").items }}
{{- $key := printf "%s/%s" $kind .metadata.name }}
{{- $release := pick (.metadata.annotations | default dict) "meta.helm.sh/release-name" "meta.helm.sh/release-namespace" }}
{{- $joins := and (deepEqual $release $owner) (not (has $key $previous)) }}
{{- if and (hasKey $objects $key) (or (not $release) $joins) }}
{{- $object := merge (get $objects $key) (dict "metadata" (dict "annotations" (deepCopy $owner) "labels" (dict "app.kubernetes.io/managed-by" "Helm"))) }}
{{- if not $release }}
{{- $_ := unset $plan.manifest $key }}
{{- /* A rollback to this revision would otherwise delete the object, because later manifests have it. */}}
{{- $_ := set $object.metadata.annotations "helm.sh/resource-policy" "keep" }}
{{- end }}
{{- $_ := set $plan.adopt $key $object }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $plan }}
{{- end }}
