{{- with .Values.console }}
{{- if .enabled }}
{{- $part := list $ "console" }}
{{- $usersSignIn := eq $.Values.clients.protocol "SASL_SSL" }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  # Sessions and charts are in memory, so a second pod would not know them.
  replicas: 1
  selector:
    matchLabels:
      {{- include "millrace.selector" $part | nindent 6 }}
  template:
    metadata:
      # The NetworkPolicy admits pods with these labels to the controllers.
      {{- include "millrace.podMetadata" $part | nindent 6 }}
    spec:
      {{- include "millrace.pod" (list $ "controller") | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: console
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, console]
          args:
            {{- if .tlsSecret }}
            - --listen=0.0.0.0:9080
            - --tls-keystore=/etc/millrace/console
            - {{ print "--allowed-host=" (join "," .hosts) | quote }}
            {{- end }}
            {{- if $usersSignIn }}
            - --sign-in-bootstrap={{ include "millrace.bootstrap" $ }}:9092
            {{- else }}
            - --token-file=/etc/millrace/admin/password
            {{- end }}
            {{- if .readOnly }}
            - --read-only
            {{- end }}
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: MILLRACE_CLUSTER_NAME, value: "$(NAMESPACE)/{{ $.Release.Name }}"}
            {{- include "millrace.client" $ | nindent 12 }}
          ports:
            - {name: console, containerPort: 9080}
          {{- if .tlsSecret }}
          # The console is needed most while the cluster is down, so its readiness does not depend on the cluster.
          readinessProbe:
            tcpSocket: {port: console}
          {{- end }}
          resources:
            {{- toYaml .resources | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            {{- if .tlsSecret }}
            - {name: console, mountPath: /etc/millrace/console, readOnly: true}
            {{- else if not $usersSignIn }}
            - {name: admin, mountPath: /etc/millrace/admin, readOnly: true}
            {{- end }}
      volumes:
        - name: tls
          secret: {secretName: {{ include "millrace.tlsSecret" (list $ "broker") | quote }}}
        {{- if .tlsSecret }}
        - name: console
          secret: {secretName: {{ quote .tlsSecret }}}
        {{- else if not $usersSignIn }}
        - name: admin
          secret: {secretName: {{ include "millrace.adminSecret" $ | quote }}}
        {{- end }}
{{- if .tlsSecret }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  type: {{ .serviceType }}
  selector:
    {{- include "millrace.selector" $part | nindent 4 }}
  ports:
    - {name: https, port: 443, targetPort: console}
{{- end }}
{{- end }}
{{- end }}
