{{/*
Adds the keys that the values lack. With `helm upgrade --reuse-values`, Helm uses the defaults of the previous chart version,
and templates cannot read values.yaml. A missing key under `config` or `resources` was removed by the user.
*/}}
{{- define "millrace.addDefaults" }}
  {{- $values := first . }}
  {{- range $key, $default := last . }}
    {{- if has $key (list "config" "resources") }}
    {{- else if not (hasKey $values $key) }}
      {{- $_ := set $values $key $default }}
    {{- else if and (kindIs "map" $default) (kindIs "map" (get $values $key)) }}
      {{- include "millrace.addDefaults" (list (get $values $key) $default) }}
    {{- end }}
  {{- end }}
{{- end }}
