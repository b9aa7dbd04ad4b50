{{- include "millrace.checkValues" . }}
{{- range $role := list "controller" "broker" }}
{{- $part := list $ $role }}
{{- $own := get $.Values $role }}
{{- $isBroker := eq $role "broker" }}
{{- $locates := or (not $isBroker) (include "millrace.locates" $) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  serviceName: {{ $.Release.Name }}-{{ $role }}
  replicas: {{ $own.replicas }}
  # No pod becomes Ready without the others, so they must start together.
  podManagementPolicy: Parallel
  minReadySeconds: {{ $.Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "millrace.selector" $part | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "millrace.selector" $part | fromYaml) $own.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "kubectl.kubernetes.io/default-container" "kafka") $own.podAnnotations | toYaml | nindent 8 }}
        {{- if and $isBroker $.Values.external.type }}
        # A broker discovers its external address at startup, so a change to the Service must restart it.
        millrace/external: {{ pick $.Values.external "type" "firstNodePort" "annotations" | toJson | sha256sum | trunc 16 | quote }}
        {{- end }}
    spec:
      {{- include "millrace.pod" $part | nindent 6 }}
      automountServiceAccountToken: false
      # Allows time for a scale-down, and five minutes for a broker's controlled shutdown.
      terminationGracePeriodSeconds: {{ $isBroker | ternary (add $.Values.scaleDown.drainSeconds 330) 300 }}
      # Nodes use fully qualified names. A lost DNS query is retried after one second instead of five.
      dnsConfig:
        options: [{name: ndots, value: "2"}, {name: timeout, value: "1"}, {name: attempts, value: "3"}]
      {{- $fellows := dict "matchLabels" (include "millrace.selector" $part | fromYaml) }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $fellows }}
      affinity:
        podAntiAffinity:
          {{- if $.Values.placement.onePerMachine }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $apart | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $apart) | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $.Values.placement.zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.placement.whenZonesAreUneven }}
          labelSelector:
            {{- toYaml $fellows | nindent 12 }}
      serviceAccountName: {{ $.Release.Name }}-{{ $role }}
      {{- if or $locates $.Values.ownVolumes }}
      initContainers:
      {{- end }}
      {{- if $.Values.ownVolumes }}
        - name: own
          {{- $asRoot := dict "runAsNonRoot" false "runAsUser" 0 "capabilities" (dict "add" (list "CHOWN")) }}
          {{- merge (dict "securityContext" $asRoot) (include "millrace.container" $ | fromYaml) | toYaml | nindent 10 }}
          command: [millrace, kubernetes, own, /volume, --user={{ $.Values.podSecurityContext.runAsUser | default 65532 | int }}]
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /volume}
      {{- end }}
      {{- if $locates }}
        - name: locate
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, locate]
          args:
            - --pod=$(POD)
            # Not an emptyDir, which would block node drains and the cluster autoscaler.
            - --to=/var/lib/millrace/located.properties
            {{- if not $isBroker }}
            - --voter=900{ordinal}@{{ include "millrace.controller" (list $ "{ordinal}") }}
            {{- else }}
            {{- if $.Values.placement.rackFromZone }}
            - {{ print "--rack-label=" $.Values.placement.zoneLabel | quote }}
            {{- end }}
            {{- if $.Values.external.type }}
            - --service=$(POD)-external
            - --advertised={{ include "millrace.advertised" $ }}
            {{- with $.Values.external.host }}
            - {{ print "--host=" (replace "{id}" "$(ORDINAL)" .) | quote }}
            {{- end }}
            {{- end }}
            {{- if include "millrace.certifiesAddresses" $ }}
            - --certified-by={{ include "millrace.tlsSecret" $part }}
            {{- end }}
            {{- end }}
          env:
            {{- include "millrace.identity" $part | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        # Kafka dashboards look up memory and CPU usage by this container name.
        - name: kafka
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace-{{ $role }}]
          args:
            {{- if $locates }}
            - --config=/var/lib/millrace/located.properties
            {{- end }}
            {{- include "millrace.arguments" $part | trim | nindent 12 }}
          env:
            {{- include "millrace.environment" $part | nindent 12 }}
          ports:
            - {name: metrics, containerPort: 9404}
            {{- if $isBroker }}
            - {name: brokers, containerPort: 9091}
            - {name: clients, containerPort: 9092}
            {{- if $.Values.external.type }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- else }}
            - {name: controller, containerPort: 9093}
            {{- end }}
          lifecycle:
            preStop:
              exec: {command: [millrace, kubernetes, leave]}
          # /livez responds from the start, however long log recovery takes.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: {{ $isBroker | ternary 330 30 }}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ $isBroker | ternary 330 30 }}
          # An election must not make a pod unready: Kubernetes may evict an unready pod based on a stale disruption budget.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: {{ $isBroker | ternary 5 10 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
        - name: scale
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, scale]
          args:
            - --pod=$(POD)
            - --mark=/var/lib/millrace/scaled-down
            {{- if $isBroker }}
            - --throttle={{ int64 $.Values.scaleDown.throttle }}
            {{- else }}
            - --controller=900$(ORDINAL)
            - --controllers=$(MILLRACE_CONTROLLERS),{{ include "millrace.controller" (list $ "$(ORDINAL)") }}
            {{- end }}
          env:
            {{- include "millrace.identity" $part | nindent 12 }}
            {{- include "millrace.client" $ | nindent 12 }}
          resources:
            {{- toYaml $.Values.scaleDown.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: {{ include "millrace.tlsSecret" $part | quote }}}
        # Mounted only by `locate` and `scale`. The container that serves clients has no Kubernetes API token.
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
        {{- with $own.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $own.volume.size }}}
{{- if $.Values.disruptionBudgets }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "millrace.metadata" $part | nindent 2 }}
spec:
  maxUnavailable: 1
  # An unready pod may hold the only copy of some data.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    {{- toYaml $fellows | nindent 4 }}
{{- end }}
{{- end }}
