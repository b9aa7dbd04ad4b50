{{- if .Values.drills }}
{{- $part := list $ "drill" }}
{{- $name := print (include "millrace.name" .) "-drill" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "millrace.selector" $part | nindent 6 }}
  template:
    metadata:
      {{- include "millrace.podMetadata" $part | nindent 6 }}
    spec:
      {{- include "millrace.pod" (list $ "broker") | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: drill
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, stay]
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MILLRACE_ROLL_STATE, value: /var/lib/millrace/roll.json}
            {{- include "millrace.client" $ | nindent 12 }}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {cpu: "2", memory: 512Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            - {name: state, mountPath: /var/lib/millrace}
      volumes:
        - {name: state, emptyDir: {}}
        - name: tls
          secret: {secretName: {{ include "millrace.tlsSecret" (list $ "broker") | quote }}}
{{- end }}
