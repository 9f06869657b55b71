{{- range include "causeway.objects" . | fromJson }}
---
{{ toYaml . }}
{{- end }}
