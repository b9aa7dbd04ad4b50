{{/* The spec of a Job that takes one backup. */}}
{{- define "millrace.backupJob" -}}
{{- $backup := .Values.backup -}}
backoffLimit: 3
# A Job that cannot be scheduled must not block the next ones.
activeDeadlineSeconds: 1800
template:
  metadata:
    # The NetworkPolicy admits pods with these labels to the controllers.
    {{- include "millrace.podMetadata" (list . "backup") | nindent 4 }}
  spec:
    {{- include "millrace.pod" (list . "controller") | nindent 4 }}
    # With OnFailure, Kubernetes would delete the pod of a failed Job, and its log with it.
    restartPolicy: Never
    automountServiceAccountToken: false
    {{- if .Values.ownVolumes }}
    initContainers:
      - name: own
        {{- $asRoot := dict "runAsNonRoot" false "runAsUser" 0 "capabilities" (dict "add" (list "CHOWN")) }}
        {{- merge (dict "securityContext" $asRoot) (include "millrace.container" . | fromYaml) | toYaml | nindent 8 }}
        command: [millrace, kubernetes, own, /backups, --user={{ .Values.podSecurityContext.runAsUser | default 65532 | int }}]
        resources:
          {{- toYaml $backup.resources | nindent 10 }}
        volumeMounts:
          - {name: backups, mountPath: /backups}
    {{- end }}
    containers:
      - name: backup
        {{- include "millrace.container" . | nindent 8 }}
        command: [millrace, metadata]
        args: [backup, /backups, --keep={{ int $backup.keep }}, --timeout=60]
        env:
          - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          {{- include "millrace.client" . | nindent 10 }}
        resources:
          {{- toYaml $backup.resources | nindent 10 }}
        volumeMounts:
          - {name: backups, mountPath: /backups}
          - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
    volumes:
      - name: backups
        persistentVolumeClaim: {claimName: {{ $backup.existingClaim | default (print (include "millrace.name" .) "-backup") | quote }}}
      - name: tls
        secret: {secretName: {{ include "millrace.tlsSecret" (list . "broker") | quote }}}
{{- end }}

{{- if .Values.backup.enabled }}
{{- $part := list $ "backup" }}
{{- $job := include "millrace.backupJob" . }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  {{- with .Values.backup.timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- $job | nindent 6 }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  # The backups must outlive the release.
  {{- include "millrace.annotated" (prepend $part (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.volume.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ quote .Values.backup.volume.size }}}
---
# The first backup. Most storage classes bind a claim only when a pod uses it, and `helm --wait` waits for that.
# A Job cannot be changed, so its name depends on its spec.
{{- $first := mergeOverwrite (fromYaml $job) (dict "backoffLimit" 10) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "millrace.metadata" (list $ (print "backup-" (toJson $first | sha256sum | trunc 8)) "backup") | nindent 2 }}
spec:
  {{- toYaml $first | nindent 2 }}
{{- end }}
{{- end }}
