{{/* Keys and passwords are generated in the cluster, never rendered, so the manifests are reproducible and safe to publish. */}}
{{- if include "millrace.keepsSecrets" . }}
{{- $part := list $ "secrets" }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  replicas: 1
  # Two pods with different host names configured would keep replacing each other's certificates.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "millrace.selector" $part | nindent 6 }}
  template:
    metadata:
      {{- include "millrace.podMetadata" $part | nindent 6 }}
    spec:
      {{- include "millrace.pod" (list $ "controller") | nindent 6 }}
      serviceAccountName: {{ include "millrace.name" . }}-secrets
      containers:
        - name: secrets
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, secrets]
          args:
            - --release={{ include "millrace.name" . }}
            {{- if not .Values.admin.existingSecret }}
            - --admin=admin
            {{- end }}
            {{- if eq .Values.tls.source "generated" }}
            - --valid={{ .Values.tls.validDays }}d
            {{- range list "controller" "broker" }}
            - {{ printf "--%s-names=%s" . (include "millrace.certifiedNames" (list $ .)) | quote }}
            {{- end }}
            {{- end }}
            {{- if include "millrace.certifiesAddresses" . }}
            - --services=app.kubernetes.io/name={{ .Values.nameOverride | default "millrace" }},app.kubernetes.io/instance={{ include "millrace.name" . }},app.kubernetes.io/component=external
            {{- end }}
            {{- if include "millrace.setsPasswords" . }}
            - --brokers={{ include "millrace.bootstrap" . }}:9091
            - {{ print "--broker-secret=" (include "millrace.tlsSecret" (list $ "broker")) | quote }}
            {{- end }}
            {{- if .Values.provisioning.users }}
            - --client-bootstrap={{ include "millrace.bootstrap" . }}:9092
            - --client-protocol={{ .Values.clients.protocol }}
            {{- if and (eq .Values.tls.source "generated") (has "SSL" (list .Values.clients.protocol .Values.external.protocol)) }}
            - --client-certificates
            {{- end }}
            {{- range $user := include "millrace.users" . | fromYamlArray }}
            - {{ printf "--user=%s=%s/%s" .name .namespace .secret | quote }}
            {{- with .passwordSecret }}
            - {{ printf "--password-from=%s=%s/%s/%s" $user.name .namespace .name .key | quote }}
            {{- end }}
            {{- end }}
            {{- end }}
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources:
            {{- toYaml .Values.secretsResources | nindent 12 }}
{{- end }}
{{- if eq .Values.tls.source "certManager" }}
{{- range $role := list "controller" "broker" }}
{{- $names := dict "dnsNames" list "ipAddresses" list }}
{{- range include "millrace.certifiedNames" (list $ $role) | replace "$(NAMESPACE)" $.Release.Namespace | splitList "," }}
  {{- $kind := regexMatch "^[0-9.]+$|:" . | ternary "ipAddresses" "dnsNames" }}
  {{- $_ := set $names $kind (append (get $names $kind) .) }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "millrace.metadata" (list $ $role) | nindent 2 }}
spec:
  secretName: {{ include "millrace.tlsSecret" (list $ $role) }}
  commonName: {{ include "millrace.name" $ }}-{{ $role }}
  {{- toYaml $names | nindent 2 }}
  duration: {{ mul $.Values.tls.validDays 24 }}h0m0s
  usages: [server auth, client auth, digital signature]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{ toJson $.Values.tls.certManager.issuerRef }}
{{- end }}
{{- end }}
