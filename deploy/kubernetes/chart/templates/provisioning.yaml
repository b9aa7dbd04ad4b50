{{/* Topics have their own file, so that pruning never deletes data. */}}
{{- define "millrace.applyPod" -}}
{{ include "millrace.afterBrokers" . }}
  - name: files
    configMap: {name: {{ include "millrace.name" . }}-apply}
containers:
  {{- range $file, $options := dict "topics" list "access" (.Values.provisioning.prune | ternary (list "--prune") list) }}
  {{- include "millrace.step" (concat (list $ $file "apply" (printf "--file=/etc/millrace/apply/%s.yaml" $file)) $options) | nindent 2 }}
      - {name: files, mountPath: /etc/millrace/apply, readOnly: true}
  {{- end }}
{{- end }}

{{- with .Values.provisioning }}
{{- if or .topics .acls .quotas .prune }}
{{- $files := dict "topics.yaml" (pick . "topics" | toYaml) "access.yaml" (pick . "acls" "quotas" | toYaml) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "millrace.metadata" (list $ "apply") | nindent 2 }}
data:
  {{- toYaml $files | nindent 2 }}
---
{{ include "millrace.job" (list $ "apply" (dict "backoffLimit" 4) (dict "millrace/files" (toJson $files | sha256sum))) }}
{{- end }}
{{- end }}

{{- range include "millrace.users" . | fromYamlArray }}
{{- $metadata := include "millrace.metadata" (list $ "user") | fromYaml | merge (dict "name" .secret "namespace" .namespace) }}
{{- $owned := dict "labels" (dict "app.kubernetes.io/part-of" (include "millrace.name" $)) "annotations" (dict "helm.sh/resource-policy" "keep") }}
---
# The secrets pod fills this Secret. It outlives the release, like the user in the cluster's volumes.
apiVersion: v1
kind: Secret
metadata:
  {{- merge $owned $metadata | toYaml | nindent 2 }}
---
{{- $_ := set $metadata "name" (print "millrace:" .secret) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: [{{ quote .secret }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $metadata.name }}}
subjects: [{kind: ServiceAccount, name: {{ include "millrace.name" $ }}-secrets, namespace: {{ quote $.Release.Namespace }}}]
{{- end }}
