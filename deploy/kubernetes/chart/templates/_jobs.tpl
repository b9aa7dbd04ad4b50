{{/* Building blocks of the short-lived pods. */}}

{{/* A container that runs the CLI with the permissions of a node: (list $ "NAME" ARGUMENT…). It ends with its volumeMounts. */}}
{{- define "millrace.step" -}}
{{- $root := first . -}}
- name: {{ index . 1 }}
  {{- include "millrace.container" $root | nindent 2 }}
  command: [millrace]
  args: {{ slice . 2 | toJson }}
  env:
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    {{- include "millrace.client" $root | nindent 4 }}
  resources: {{ toJson $root.Values.jobResources }}
  volumeMounts:
    - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
{{- end }}

{{/* The part of a pod spec that waits for all brokers. It ends with its volumes. */}}
{{- define "millrace.afterBrokers" -}}
initContainers:
  {{- include "millrace.step" (list . "wait" "kubernetes" "wait" (print "--brokers=" (int .Values.broker.replicas))) | nindent 2 }}
volumes:
  - name: tls
    secret: {secretName: {{ include "millrace.tlsSecret" (list . "broker") | quote }}}
{{- end }}

{{/* The pod template whose containers are in "millrace.COMPONENTPod": (list $ "COMPONENT"). */}}
{{- define "millrace.jobPod" -}}
metadata:
  {{- include "millrace.podMetadata" . | nindent 2 }}
spec:
  {{- include "millrace.pod" (list (first .) "controller") | nindent 2 }}
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include (printf "millrace.%sPod" (last .)) (first .) | nindent 2 }}
{{- end }}

{{/* A Job: (list $ "COMPONENT" SPEC ANNOTATIONS). A Job cannot be changed, so its name depends on its content. */}}
{{- define "millrace.job" -}}
{{- $component := index . 1 }}
{{- $spec := set (index . 2) "template" (include "millrace.jobPod" (slice . 0 2) | fromYaml) }}
{{- $suffix := print $component "-" (list $spec (last .) | toJson | sha256sum | trunc 8) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "millrace.annotated" (list (last .) (first .) $suffix $component) | nindent 2 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
