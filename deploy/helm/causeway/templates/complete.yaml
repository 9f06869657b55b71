{{- /* If a copy of the chart lacks crds, files/policies or one of their files, Helm would silently install the rest. */ -}}
{{- range $folder := list "crds" "files/policies" }}
{{- $listed := ($.Files.Get (printf "%s/Kustomization" $folder) | fromYaml).resources }}
{{- if not $listed }}
{{- fail (printf "this copy of the chart lacks the files of %s: copy the whole directory again" $folder) }}
{{- end }}
{{- range $listed }}
{{- if not ($.Files.Get (printf "%s/%s" $folder .)) }}
{{- fail (printf "this copy of the chart lacks %s/%s, which %s/Kustomization lists: copy the whole directory again" $folder . $folder) }}
{{- end }}
{{- end }}
{{- end }}
