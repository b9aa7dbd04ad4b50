{{- range $role := list "controller" "broker" }}
{{- $part := list $ $role }}
{{- $own := get $.Values $role }}
{{- $isBroker := eq $role "broker" }}
{{- $isEphemeral := and $isBroker $.Values.diskless }}
{{- $volumes := include "millrace.volumeSuffixes" $part | fromYamlArray }}
{{- $externalTls := and $isBroker $.Values.external.tlsSecret }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "millrace.annotated" (prepend $part (dict "millrace/replicas" $own.replicas)) | nindent 2 }}
spec:
  serviceName: {{ include "millrace.name" $ }}-{{ $role }}
  replicas: {{ $own.replicas }}
  # No pod becomes Ready without the others, so they must start together.
  podManagementPolicy: Parallel
  minReadySeconds: {{ $.Values.minReadySeconds }}
  {{- with $own.updateStrategy }}
  # The null removes the default rollingUpdate, which Kubernetes rejects with OnDelete.
  updateStrategy: {{ set (deepCopy .) "rollingUpdate" .rollingUpdate | toJson }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "millrace.selector" $part | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $storeLabels := include "millrace.storeLabels" (and $isBroker $.Values.tieredStorage | default dict) | fromYaml }}
        {{- merge (include "millrace.selector" $part | fromYaml) $own.podLabels $storeLabels $.Values.commonLabels | include "millrace.texts" | nindent 8 }}
      annotations:
        {{- $annotations := dict "kubectl.kubernetes.io/default-container" "kafka" }}
        {{- if $isEphemeral }}{{ $_ := set $annotations "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "data" }}{{ end }}
        {{- merge $annotations $own.podAnnotations $.Values.commonAnnotations | include "millrace.texts" | nindent 8 }}
        {{- if and $isBroker $.Values.external.type }}
        # A broker discovers its external address at startup, so a change to the Service must restart it.
        {{- $service := pick $.Values.external "type" "firstNodePort" "annotations" }}
        {{- if eq $service.type "TLSRoute" }}{{ $_ := set $service "port" $.Values.external.tlsRoute.port }}{{ end }}
        millrace/external: {{ toJson $service | sha256sum | trunc 16 | quote }}
        {{- end }}
    spec:
      {{- include "millrace.pod" $part | nindent 6 }}
      automountServiceAccountToken: false
      # Allows time for a scale-down and for the restart lease, and five minutes for a broker's controlled shutdown.
      terminationGracePeriodSeconds: {{ $isBroker | ternary (add $.Values.scaleDown.drainSeconds 330) 300 | add $.Values.restartLeaseWaitSeconds }}
      # Nodes use fully qualified names. A lost DNS query is retried after one second instead of five.
      dnsConfig:
        options: [{name: ndots, value: "2"}, {name: timeout, value: "1"}, {name: attempts, value: "3"}]
      {{- $fellows := dict "matchLabels" (include "millrace.selector" $part | fromYaml) }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $fellows }}
      {{- $kind := print ($.Values.placement.onePerMachine | ternary "required" "preferred") "DuringSchedulingIgnoredDuringExecution" }}
      {{- $term := $.Values.placement.onePerMachine | ternary $apart (dict "weight" 100 "podAffinityTerm" $apart) }}
      {{- $affinity := deepCopy ($own.affinity | default dict) }}
      {{- $terms := prepend (dig "podAntiAffinity" $kind list $affinity) $term }}
      affinity:
        {{- mergeOverwrite $affinity (dict "podAntiAffinity" (dict $kind $terms)) | toYaml | nindent 8 }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $.Values.placement.zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.placement.whenZonesAreUneven }}
          labelSelector:
            {{- toYaml $fellows | nindent 12 }}
        {{- with $own.topologySpreadConstraints }}{{ toYaml . | nindent 8 }}{{ end }}
      serviceAccountName: {{ include "millrace.name" $ }}-{{ $role }}
      initContainers:
      {{- if and $.Values.ownVolumes (not $isEphemeral) }}
        - name: own
          {{- $asRoot := dict "runAsNonRoot" false "runAsUser" 0 "capabilities" (dict "add" (list "CHOWN")) }}
          {{- merge (dict "securityContext" $asRoot) (include "millrace.container" $ | fromYaml) | toYaml | nindent 10 }}
          command: [millrace, kubernetes, own, {{ range $volumes }}/volume{{ . }}, {{ end }}--user={{ $.Values.podSecurityContext.runAsUser | default 65532 | int }}]
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            {{- range $volumes }}
            - {name: data{{ . }}, mountPath: /volume{{ . }}}
            {{- end }}
      {{- end }}
        {{- with $own.extraInitContainers }}{{ toYaml . | nindent 8 }}{{ end }}
        - name: locate
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, locate]
          args:
            - --pod=$(POD)
            # Not an emptyDir, which would block node drains and the cluster autoscaler.
            - --to=/var/lib/millrace/located.properties
            {{- if $.Values.dns.steadySeconds }}
            - --dns-name=$(POD).{{ include "millrace.domain" $part }}
            {{- if $isBroker }}
            - --bootstrap-name={{ include "millrace.bootstrap" $ }}
            {{- end }}
            - --pod-addresses=$(POD_ADDRESSES)
            - --dns-steady={{ int $.Values.dns.steadySeconds }}
            - --dns-timeout={{ int $.Values.dns.timeoutSeconds }}
            {{- end }}
            {{- if not $isBroker }}
            - --admin=$(ADMIN)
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
            {{- with include "millrace.awaitedCertificate" $ }}
            - --certified-by={{ . }}
            {{- end }}
            {{- end }}
          env:
            {{- include "millrace.identity" $part | nindent 12 }}
            - {name: POD_ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
            {{- if not $isBroker }}{{ include "millrace.admin" $ | nindent 12 }}{{ end }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/millrace}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        # Kafka dashboards look up memory and CPU usage by this container name.
        - name: kafka
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace-{{ $role }}]
          args:
            - --config=/var/lib/millrace/located.properties
            {{- include "millrace.arguments" $part | trim | nindent 12 }}
          env:
            {{- include "millrace.environment" $part | nindent 12 }}
          {{- with $own.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 9404}
            {{- if $isBroker }}
            - {name: brokers, containerPort: 9091}
            - {name: clients, containerPort: 9092}
            {{- if $.Values.schemaRegistry.enabled }}
            - {name: schemas, containerPort: 8081}
            {{- end }}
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
            {{- range $volumes }}
            - {name: data{{ . }}, mountPath: /var/lib/millrace{{ . }}}
            {{- end }}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            {{- if $externalTls }}
            - {name: external-tls, mountPath: /etc/millrace/external-tls, readOnly: true}
            {{- end }}
            {{- with $own.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        - name: scale
          {{- include "millrace.container" $ | nindent 10 }}
          command: [millrace, kubernetes, scale]
          args:
            - --pod=$(POD)
            - --mark=/var/lib/millrace/scaled-down
            {{- if $isEphemeral }}
            - --ephemeral
            {{- end }}
            {{- if $isBroker }}
            - --throttle={{ int64 $.Values.scaleDown.throttle }}
            - --report-port=9406
          ports:
            - {name: scale, containerPort: 9406}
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
        {{- with $own.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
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
        {{- with $externalTls }}
        - name: external-tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with $own.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if $isEphemeral }}
        - name: data
          emptyDir: {sizeLimit: {{ quote $own.volume.size }}}
  {{- else }}
  volumeClaimTemplates:
    {{- range $volumes }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data{{ . }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $own.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $own.volume.size }}}
    {{- end }}
  {{- end }}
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
