{{- /* Refuses a release that would ignore values or compete with another release. Without a cluster, lookup finds nothing. */ -}}
{{- $controller := lookup "apps/v1" "Deployment" .Release.Namespace "causeway-controller" }}
{{- $annotations := dig "metadata" "annotations" dict $controller }}
{{- $labels := dig "metadata" "labels" dict $controller }}

{{- /* Flux takes objects from other releases. It derives the name and the storage of a release from the HelmRelease. */}}
{{- $owner := get $annotations "meta.helm.sh/release-name" }}
{{- if and .Release.IsInstall $owner }}
{{- range (lookup "v1" "Secret" .Release.Namespace "").items }}
{{- if deepEqual (pick (.metadata.labels | default dict) "owner" "name" "status") (dict "owner" "helm" "name" $owner "status" "deployed") }}
{{- fail (printf "Causeway is already installed as the release %[1]s in %[2]s; upgrade that release. In a HelmRelease, set releaseName: %[1]s and storageNamespace: %[2]s" $owner $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
Helm's client-side apply writes only the differences between two manifests. It adds an existing object to a release
without writing it. A server-side apply writes it, and so does Flux's drift correction.
*/}}
{{- $writes := and (not $controller) (not (hasPrefix "v3." .Capabilities.HelmVersion.Version)) }}
{{- range dig "metadata" "managedFields" list $controller }}
{{- $writes = or $writes (and (hasPrefix "helm" .manager) (eq .operation "Apply")) }}
{{- end }}
{{- $hasFlux := .Capabilities.APIVersions.Has "helm.toolkit.fluxcd.io/v2" }}
{{- if and $hasFlux (hasKey $labels "helm.toolkit.fluxcd.io/name") }}
{{- $flux := lookup "helm.toolkit.fluxcd.io/v2" "HelmRelease" (get $labels "helm.toolkit.fluxcd.io/namespace") (get $labels "helm.toolkit.fluxcd.io/name") }}
{{- $writes = and $writes (ne (dig "spec" "upgrade" "serverSideApply" "" $flux) "disabled") }}
{{- $writes = or $writes (eq (dig "spec" "driftDetection" "mode" "" $flux) "enabled") }}
{{- else if and $hasFlux $controller }}
{{- /* This may be Flux's first upgrade of the release, with another method of applying. */}}
{{- $writes = false }}
{{- end }}

{{- $previous := get $annotations "causeway-net.github.io/chart-objects" | splitList "," }}
{{- $marks := dict "labels" (dict "app.kubernetes.io/managed-by" "Helm") }}
{{- $_ := set $marks "annotations" (dict "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace) }}
{{- $commands := list }}
{{- range $key, $object := include "causeway.objects" . | fromJson }}
{{- $resource := printf "%ss.projectcalico.org" (lower .kind) }}
{{- if and (not $writes) (not (has $key $previous)) (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $resource) }}
{{- $existing := lookup .apiVersion .kind "" .metadata.name }}
{{- $spec := $existing.spec | default dict }}
{{- if and $existing (ne (toJson $spec) (mergeOverwrite (deepCopy $spec) .spec | toJson)) }}
{{- $patch := dict "metadata" $marks "spec" .spec | toJson | replace "'" "\\u0027" }}
{{- $commands = append $commands (printf "kubectl patch %s %s --type merge -p '%s'" $resource .metadata.name $patch) }}
{{- end }}
{{- end }}
{{- end }}
{{- with $commands }}
{{- fail (printf "the values define objects that exist with another spec, and Helm would not write them. Run these commands, and try again:\n%s" (join "\n" .)) }}
{{- end }}
