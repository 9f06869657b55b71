{{- range (include "causeway.objectPlan" . | fromJson).manifest }}
---
{{ toYaml . }}
{{- end }}
