# Written by deploy/kubernetes/render: change the chart, not this.
---
# Source: millrace/templates/drills.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "millrace-drill"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: drill
---
# Source: millrace/templates/drills.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "millrace-drill"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: drill
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, create, delete]}
---
# Source: millrace/templates/drills.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "millrace-drill"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: drill
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: millrace-drill}
subjects: [{kind: ServiceAccount, name: millrace-drill, namespace: "millrace"}]
---
# Source: millrace/templates/drills.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "millrace-drill"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: drill
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: drill
  template:
    metadata:
      labels:
        app.kubernetes.io/name: millrace
        app.kubernetes.io/instance: "millrace"
        app.kubernetes.io/component: drill
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: millrace-drill
      containers:
        - name: drill
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, stay]
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MILLRACE_BOOTSTRAP, value: "millrace.$(NAMESPACE).svc.cluster.local:9091"}
            - {name: MILLRACE_CONTROLLERS, value: "millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"}
            - {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: SSL}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {cpu: "2", memory: 512Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: "millrace-broker-tls"}
