{{/* A container that applies one file: (list $ "FILE" OPTIONS). */}}
{{- define "millrace.applyStep" -}}
{{- $file := index . 1 -}}
{{ include "millrace.step" (concat (list (first .) $file "apply" (printf "--file=/etc/millrace/apply/%s.yaml" $file)) (last .)) }}
    - {name: files, mountPath: /etc/millrace/apply, readOnly: true}
{{- end }}

{{/* Topics and subjects have their own file, so that pruning never deletes data. Policies come first, because they limit the topics. */}}
{{- define "millrace.applyPod" -}}
{{- $prune := .Values.provisioning.prune | ternary (list "--prune") list }}
{{- $pod := include "millrace.afterBrokers" . | fromYaml }}
{{- if .Values.provisioning.subjects }}
  {{- /* The same upgrade may turn the registry on, which takes a rollout. */}}
  {{- $wait := first $pod.initContainers }}
  {{- $_ := set $wait "args" (append $wait.args "--schema-registry") }}
{{- end -}}
initContainers:
  {{- toYaml $pod.initContainers | nindent 2 }}
  {{- if .Values.provisioning.policies }}
  {{- include "millrace.applyStep" (list . "policies" $prune) | nindent 2 }}
  {{- end }}
containers:
  {{- include "millrace.applyStep" (list . "access" $prune) | nindent 2 }}
  {{- include "millrace.applyStep" (list . "topics" list) | nindent 2 }}
volumes:
  {{- toYaml $pod.volumes | nindent 2 }}
  - name: files
    configMap: {name: {{ include "millrace.name" . }}-apply}
{{- end }}

{{/* Gives the secrets pod access to one Secret: (list $ "ROLE" "NAMESPACE" "SECRET" VERBS). */}}
{{- define "millrace.secretAccess" -}}
{{- $root := first . }}
{{- $metadata := include "millrace.metadata" (list $root "user") | fromYaml | merge (dict "name" (index . 1) "namespace" (index . 2)) -}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: {{ last . | toJson }}, resourceNames: [{{ index . 3 | quote }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $metadata.name }}}
subjects: [{kind: ServiceAccount, name: {{ include "millrace.name" $root }}-secrets, namespace: {{ quote $root.Release.Namespace }}}]
{{- end }}

{{- with .Values.provisioning }}
{{- if or .policies .subjects .topics .acls .quotas .prune }}
{{- $data := pick . "topics" }}
{{- with .subjects }}{{ $_ := set $data "subjects" . }}{{ end }}
{{- $files := merge (dict "topics.yaml" (toYaml $data) "access.yaml" (pick . "acls" "quotas" | toYaml)) .schemaFiles }}
{{- with .policies }}{{ $_ := set $files "policies.yaml" (dict "policies" . | toYaml) }}{{ end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "millrace.metadata" (list $ "apply") | nindent 2 }}
data:
  {{- toYaml $files | nindent 2 }}
{{- /* Every revision gets a new Job: with the same values, the last Job may have failed, or a restore may have reverted its changes.
       Under `helm template` the revision is always 1, so the files count too. */}}
{{- $inputs := dict "millrace/files" (toJson $files | sha256sum) "millrace/revision" $.Release.Revision }}
---
{{ include "millrace.job" (list $ "apply" (dict "backoffLimit" 4) $inputs) }}
{{- end }}
{{- end }}

{{- range $user := include "millrace.users" . | fromYamlArray }}
{{- $metadata := include "millrace.metadata" (list $ "user") | fromYaml | merge (dict "name" .secret "namespace" .namespace) }}
{{- $owned := dict "labels" (dict "app.kubernetes.io/part-of" (include "millrace.name" $)) "annotations" (dict "helm.sh/resource-policy" "keep") }}
---
# The secrets pod fills this Secret. It outlives the release, like the user in the cluster's volumes.
apiVersion: v1
kind: Secret
metadata:
  {{- merge $owned $metadata | toYaml | nindent 2 }}
{{ include "millrace.secretAccess" (list $ (print "millrace:" .secret) .namespace .secret (list "get" "update")) }}
{{- with .passwordSecret }}
{{- $role := printf "millrace:%s:%s:password:%s" $.Release.Namespace (include "millrace.name" $) $user.name }}
{{ include "millrace.secretAccess" (list $ $role .namespace .name (list "get")) }}
{{- end }}
{{- end }}
