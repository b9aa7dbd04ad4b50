# Written by deploy/kubernetes/render: change the chart, not this.
---
# Source: millrace/templates/network-policy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: broker
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9091}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: millrace
              app.kubernetes.io/instance: "millrace"
    - ports: [{port: 9092}]
    - ports: [{port: 9404}]
---
# Source: millrace/templates/network-policy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: controller
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: millrace
              app.kubernetes.io/instance: "millrace"
    - ports: [{port: 9404}]
---
# Source: millrace/templates/nodes.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
spec:
  maxUnavailable: 1
  # A pod that is not ready may hold the last copy of something.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/instance: millrace
      app.kubernetes.io/name: millrace
---
# Source: millrace/templates/nodes.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
spec:
  maxUnavailable: 1
  # A pod that is not ready may hold the last copy of something.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: millrace
      app.kubernetes.io/name: millrace
---
# Source: millrace/templates/rights.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
---
# Source: millrace/templates/rights.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
---
# Source: millrace/templates/rights.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "millrace-secrets"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: secrets
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
  name: millrace:millrace-broker
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
  name: millrace:millrace-broker
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "millrace:millrace-broker"}
subjects: [{kind: ServiceAccount, name: millrace-broker, namespace: "millrace"}]
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [millrace-broker]}
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [millrace-controller]}
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "millrace-secrets"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: secrets
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      - millrace-admin
      - millrace-authority
      - millrace-trust
      - millrace-controller-tls
      - millrace-broker-tls
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: millrace-broker}
subjects: [{kind: ServiceAccount, name: millrace-broker, namespace: "millrace"}]
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: millrace-controller}
subjects: [{kind: ServiceAccount, name: millrace-controller, namespace: "millrace"}]
---
# Source: millrace/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "millrace-secrets"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: secrets
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: millrace-secrets}
subjects: [{kind: ServiceAccount, name: millrace-secrets, namespace: "millrace"}]
---
# Source: millrace/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
  ports:
    - {name: tcp-broker, port: 9091}
    - {name: metrics, port: 9404}
---
# Source: millrace/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
  ports:
    - {name: tcp-controller, port: 9093}
    - {name: metrics, port: 9404}
---
# Source: millrace/templates/services.yaml
# Where clients begin. Its name has the address of every broker, so that they can try the next when one is away.
apiVersion: v1
kind: Service
metadata:
  name: "millrace"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: bootstrap
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
  ports:
    - {name: tcp-clients, port: 9092}
---
# Source: millrace/templates/secrets.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "millrace-secrets"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: secrets
spec:
  replicas: 1
  # Two that were told different names would take turns at renewing.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: secrets
  template:
    metadata:
      labels:
        app.kubernetes.io/name: millrace
        app.kubernetes.io/instance: "millrace"
        app.kubernetes.io/component: secrets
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
      serviceAccountName: millrace-secrets
      containers:
        - name: secrets
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, secrets]
          args:
            - --release=millrace
            - --admin=admin
            - --valid=365d
            - "--controller-names=*.millrace-controller.$(NAMESPACE).svc.cluster.local"
            - "--broker-names=*.millrace-broker.$(NAMESPACE).svc.cluster.local,millrace,millrace.$(NAMESPACE),millrace.$(NAMESPACE).svc,millrace.$(NAMESPACE).svc.cluster.local"
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {cpu: 500m, memory: 64Mi}
---
# Source: millrace/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "millrace-controller"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: controller
spec:
  serviceName: millrace-controller
  replicas: 3
  # None is ready without the others.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/instance: millrace
        app.kubernetes.io/name: millrace
      annotations:
        kubectl.kubernetes.io/default-container: kafka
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
      automountServiceAccountToken: false
      # For a scale-down; and a broker may take five minutes to hand over what it leads.
      terminationGracePeriodSeconds: 300
      # Nodes dial full names; a question that gets lost costs one second instead of five.
      dnsConfig:
        options: [{name: ndots, value: "2"}, {name: timeout, value: "1"}, {name: attempts, value: "3"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/component: controller
                  app.kubernetes.io/instance: millrace
                  app.kubernetes.io/name: millrace
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: "topology.kubernetes.io/zone"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: controller
              app.kubernetes.io/instance: millrace
              app.kubernetes.io/name: millrace
      serviceAccountName: millrace-controller
      initContainers:
        - name: own
          image: localhost/millrace:0.1.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - CHOWN
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: false
            runAsUser: 0
          terminationMessagePolicy: FallbackToLogsOnError
          command: [millrace, kubernetes, own, /volume, --user=65532]
          resources:
            limits:
              cpu: 1
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /volume}
        - name: locate
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, locate]
          args:
            - --pod=$(POD)
            # Not into an emptyDir: drains and the cluster autoscaler stop at pods that have one.
            - --to=/var/lib/millrace/located.properties
            - --voter=900{ordinal}@millrace-controller-{ordinal}.millrace-controller.$(NAMESPACE).svc.cluster.local:9093
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
          resources:
            limits:
              cpu: 1
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        # Dashboards for Kafka find a container's memory and processor time by this name.
        - name: kafka
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace-controller]
          args:
            - --config=/var/lib/millrace/located.properties
            - "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            - "--set=auto.create.topics.enable=false"
            - "--set=controller.listener.names=CONTROLLER"
            - "--set=controller.quorum.auto.join.enable=true"
            - "--set=default.replication.factor=3"
            - "--set=listener.security.protocol.map=CONTROLLER:SSL"
            - "--set=listeners=CONTROLLER://:9093"
            - "--set=log.dirs=/var/lib/millrace/data"
            - "--set=metrics.listener=[::]:9404"
            - "--set=min.insync.replicas=2"
            - "--set=node.id=900$(ORDINAL)"
            - "--set=offsets.topic.replication.factor=3"
            - "--set=process.roles=controller"
            - "--set=ssl.allow.san.changes=true"
            - "--set=ssl.keystore.location=/etc/millrace/tls"
            - "--set=ssl.keystore.type=PEM"
            - "--set=ssl.truststore.location=/etc/millrace/tls/ca.crt"
            - "--set=ssl.truststore.type=PEM"
            - "--set=super.users=User:$(ADMIN);User:CN=millrace-broker;User:CN=millrace-controller"
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: ADMIN, valueFrom: {secretKeyRef: {name: "millrace-admin", key: username}}}
            - {name: ADMIN_PASSWORD, valueFrom: {secretKeyRef: {name: "millrace-admin", key: password}}}
            - name: MILLRACE_CONF_INITIAL_SCRAM_CREDENTIALS
              value: SCRAM-SHA-512=[name="$(ADMIN)",password="$(ADMIN_PASSWORD)"]
            # So that `kubectl exec POD -- millrace …` needs no options.
            - {name: MILLRACE_BOOTSTRAP, value: "millrace.$(NAMESPACE).svc.cluster.local:9091"}
            - {name: MILLRACE_CONTROLLERS, value: "millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"}
            - {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: SSL}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
          ports:
            - {name: metrics, containerPort: 9404}
            - {name: controller, containerPort: 9093}
          lifecycle:
            preStop:
              exec: {command: [millrace, kubernetes, leave]}
          # /livez answers from the first moment, however long logs are recovered.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          # An election must not make a pod unready: Kubernetes evicts an unready pod by what the budget counted a moment before.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 10
          resources:
            limits:
              cpu: 1
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
        - name: scale
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, scale]
          args:
            - --pod=$(POD)
            - --mark=/var/lib/millrace/scaled-down
            - --controller=900$(ORDINAL)
            - --controllers=$(MILLRACE_CONTROLLERS),millrace-controller-$(ORDINAL).millrace-controller.$(NAMESPACE).svc.cluster.local:9093
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: MILLRACE_BOOTSTRAP, value: "millrace.$(NAMESPACE).svc.cluster.local:9091"}
            - {name: MILLRACE_CONTROLLERS, value: "millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"}
            - {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: SSL}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
          resources:
            limits:
              cpu: 500m
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 16Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: "millrace-controller-tls"}
        # For `locate` and `scale` alone: what serves clients has no way to Kubernetes.
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "2Gi"}
---
# Source: millrace/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "millrace-broker"
  namespace: "millrace"
  labels:
    app.kubernetes.io/name: millrace
    app.kubernetes.io/instance: "millrace"
    app.kubernetes.io/component: broker
spec:
  serviceName: millrace-broker
  replicas: 3
  # None is ready without the others.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: millrace
        app.kubernetes.io/name: millrace
      annotations:
        kubectl.kubernetes.io/default-container: kafka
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
      automountServiceAccountToken: false
      # For a scale-down; and a broker may take five minutes to hand over what it leads.
      terminationGracePeriodSeconds: 7530
      # Nodes dial full names; a question that gets lost costs one second instead of five.
      dnsConfig:
        options: [{name: ndots, value: "2"}, {name: timeout, value: "1"}, {name: attempts, value: "3"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/component: broker
                  app.kubernetes.io/instance: millrace
                  app.kubernetes.io/name: millrace
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: "topology.kubernetes.io/zone"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: broker
              app.kubernetes.io/instance: millrace
              app.kubernetes.io/name: millrace
      serviceAccountName: millrace-broker
      initContainers:
        - name: own
          image: localhost/millrace:0.1.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - CHOWN
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: false
            runAsUser: 0
          terminationMessagePolicy: FallbackToLogsOnError
          command: [millrace, kubernetes, own, /volume, --user=65532]
          resources:
            limits:
              cpu: 4
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /volume}
        - name: locate
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, locate]
          args:
            - --pod=$(POD)
            # Not into an emptyDir: drains and the cluster autoscaler stop at pods that have one.
            - --to=/var/lib/millrace/located.properties
            - "--rack-label=topology.kubernetes.io/zone"
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
          resources:
            limits:
              cpu: 4
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        # Dashboards for Kafka find a container's memory and processor time by this name.
        - name: kafka
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace-broker]
          args:
            - --config=/var/lib/millrace/located.properties
            - "--set=advertised.listeners=BROKERS://$(POD).millrace-broker.$(NAMESPACE).svc.cluster.local:9091,CLIENTS://$(POD).millrace-broker.$(NAMESPACE).svc.cluster.local:9092"
            - "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            - "--set=auto.create.topics.enable=false"
            - "--set=controller.listener.names=CONTROLLER"
            - "--set=controller.quorum.bootstrap.servers=millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"
            - "--set=default.replication.factor=3"
            - "--set=initial.broker.registration.timeout.ms=2147483647"
            - "--set=inter.broker.listener.name=BROKERS"
            - "--set=listener.security.protocol.map=CONTROLLER:SSL,BROKERS:SSL,CLIENTS:SASL_SSL"
            - "--set=listeners=BROKERS://:9091,CLIENTS://:9092"
            - "--set=log.dirs=/var/lib/millrace/data"
            - "--set=metrics.listener=[::]:9404"
            - "--set=min.insync.replicas=2"
            - "--set=node.id=$(ORDINAL)"
            - "--set=offsets.topic.replication.factor=3"
            - "--set=process.roles=broker"
            - "--set=sasl.enabled.mechanisms=SCRAM-SHA-512"
            - "--set=ssl.allow.san.changes=true"
            - "--set=ssl.client.auth=required"
            - "--set=ssl.keystore.location=/etc/millrace/tls"
            - "--set=ssl.keystore.type=PEM"
            - "--set=ssl.truststore.location=/etc/millrace/tls/ca.crt"
            - "--set=ssl.truststore.type=PEM"
            - "--set=super.users=User:$(ADMIN);User:CN=millrace-broker;User:CN=millrace-controller"
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: ADMIN, valueFrom: {secretKeyRef: {name: "millrace-admin", key: username}}}
            # So that `kubectl exec POD -- millrace …` needs no options.
            - {name: MILLRACE_BOOTSTRAP, value: "millrace.$(NAMESPACE).svc.cluster.local:9091"}
            - {name: MILLRACE_CONTROLLERS, value: "millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"}
            - {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: SSL}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
          ports:
            - {name: metrics, containerPort: 9404}
            - {name: brokers, containerPort: 9091}
            - {name: clients, containerPort: 9092}
          lifecycle:
            preStop:
              exec: {command: [millrace, kubernetes, leave]}
          # /livez answers from the first moment, however long logs are recovered.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: 330
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 330
          # An election must not make a pod unready: Kubernetes evicts an unready pod by what the budget counted a moment before.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 5
          resources:
            limits:
              cpu: 4
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
        - name: scale
          image: "localhost/millrace:0.1.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [millrace, kubernetes, scale]
          args:
            - --pod=$(POD)
            - --mark=/var/lib/millrace/scaled-down
            - --throttle=50000000
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: MILLRACE_BOOTSTRAP, value: "millrace.$(NAMESPACE).svc.cluster.local:9091"}
            - {name: MILLRACE_CONTROLLERS, value: "millrace-controller-0.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-1.millrace-controller.$(NAMESPACE).svc.cluster.local:9093,millrace-controller-2.millrace-controller.$(NAMESPACE).svc.cluster.local:9093"}
            - {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: SSL}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
            - {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
          resources:
            limits:
              cpu: 500m
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 16Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: "millrace-broker-tls"}
        # For `locate` and `scale` alone: what serves clients has no way to Kubernetes.
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "100Gi"}
