{{- /* deploy/policies holds them, for the namespace kube-system. */ -}}
{{- /* During a takeover the users' objects are Calico's, and Calico checks them. */ -}}
{{- $takeover := include "causeway.takeover" . }}
{{- if .Values.policies.nodeBinding }}
{{- $methods := list (.Values.agent.ipAutodetectionMethod | default "") (.Values.agent.ip6AutodetectionMethod | default "") }}
{{- range $name := without (list "node-binding" "controller-binding" "address-owners" "tiers") (and $takeover "tiers") }}
{{- $text := $.Files.Get (printf "files/policies/%s.yaml" $name) }}
{{- if $takeover }}
{{- $text = replace "variables.changed.all(k, k in [\n" "variables.changed.all(k, k in [\n          'causeway-net.github.io/takeover-status',\n" $text }}
{{- /* A takeover copies Calico's blocks, whose sequence numbers can decrease. */}}
{{- $text = replace "    - name: not-causeway\n" "    - name: not-a-takeover\n      expression: dyn(request).?options.?fieldManager.orValue('') != 'causeway-takeover'\n    - name: not-causeway\n" $text }}
{{- end }}
---
{{ $text | replace "system:serviceaccount:kube-system:" (printf "system:serviceaccount:%s:" $.Release.Namespace) | replace `["",""]` (toJson $methods) }}
{{- end }}
{{- end }}
{{- if and .Values.policies.warnings (not $takeover) }}
{{- range $path, $content := .Files.Glob "files/policies/warnings*.yaml" }}
---
{{ $content | toString | replace "    namespace: kube-system\n" (printf "    namespace: %s\n" $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- if .Values.policies.tenants }}
---
{{ .Files.Get "files/policies/optional/tenants.yaml" | required "this copy of the chart lacks files/policies/optional/tenants.yaml: copy the whole directory again" }}
{{- end }}
