{{- /* deploy/policies holds them, for the namespace kube-system. */ -}}
{{- if .Values.policies.nodeBinding }}
{{- $methods := list (.Values.agent.ipAutodetectionMethod | default "") (.Values.agent.ip6AutodetectionMethod | default "") }}
{{- range $name := list "node-binding" "controller-binding" "tiers" }}
---
{{ $.Files.Get (printf "files/policies/%s.yaml" $name) | replace "system:serviceaccount:kube-system:" (printf "system:serviceaccount:%s:" $.Release.Namespace) | replace `["",""]` (toJson $methods) }}
{{- end }}
{{- end }}
{{- if .Values.policies.warnings }}
{{- range $path, $content := .Files.Glob "files/policies/warnings*.yaml" }}
---
{{ $content | toString }}
{{- end }}
{{- end }}
