# Generated from values.yaml by deploy/kubernetes/render, for templates/_defaults.tpl.
fullnameOverride: ""
nameOverride: ""
commonLabels: {}
commonAnnotations: {}
image:
  repository: localhost/millrace
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
clusterDomain: cluster.local
config:
  default.replication.factor: 3
  offsets.topic.replication.factor: 3
  min.insync.replicas: 2
  auto.create.topics.enable: false
logFormat: text
checkConfig: true
provisioning:
  policies: []
  subjects: []
  schemaFiles: {}
  topics: []
  users: []
  acls: []
  quotas: []
  prune: false
controller:
  replicas: 3
  config: {}
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {cpu: 1, memory: 512Mi}
  volume:
    size: 2Gi
    storageClass: ""
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  topologySpreadConstraints: []
  updateStrategy: {}
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  extraInitContainers: []
  serviceAccountAnnotations: {}
broker:
  replicas: 3
  config: {}
  resources:
    requests: {cpu: 500m, memory: 4Gi}
    limits: {cpu: 4, memory: 4Gi}
  volume:
    count: 1
    size: 100Gi
    storageClass: ""
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  topologySpreadConstraints: []
  updateStrategy: {}
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  extraInitContainers: []
  serviceAccountAnnotations: {}
tieredStorage:
  url: ""
  endpoint: ""
  credentials: ""
  existingSecret: ""
  account: ""
  region: ""
  addressing: ""
  checksum: ""
  encryption: ""
  kmsKeyId: ""
diskless: false
balancer:
  mode: advise
  repairDelaySeconds: 900
  diskLimitPercent: 80
  throttle: 50000000
scaleUp:
  rebalance: false
  throttle: 50000000
scaleDown:
  throttle: 50000000
  drainSeconds: 7200
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {cpu: 500m, memory: 512Mi}
backup:
  enabled: false
  schedule: "0 * * * *"
  timeZone: ""
  keep: 48
  existingClaim: ""
  volume:
    size: 2Gi
    storageClass: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {cpu: 1, memory: 512Mi}
schemaRegistry:
  enabled: false
console:
  enabled: false
  readOnly: false
  tlsSecret: ""
  hosts: []
  serviceType: ClusterIP
  resources:
    requests: {cpu: 20m, memory: 128Mi}
    limits: {cpu: 1, memory: 512Mi}
jobResources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {cpu: 1, memory: 512Mi}
secretsResources:
  requests: {cpu: 10m, memory: 16Mi}
  limits: {cpu: 500m, memory: 64Mi}
drills: false
placement:
  onePerMachine: true
  zoneLabel: topology.kubernetes.io/zone
  whenZonesAreUneven: ScheduleAnyway
  rackFromZone: true
disruptionBudgets: true
restartLeaseWaitSeconds: 600
minReadySeconds: 5
dns:
  steadySeconds: 2
  timeoutSeconds: 120
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
ownVolumes: true
clients:
  protocol: SASL_SSL
  authorization: true
  superUsers: []
admin:
  existingSecret: ""
tls:
  source: generated
  validDays: 365
  extraNames: []
  certManager:
    issuerRef: {name: "", kind: Issuer, group: cert-manager.io}
  existing:
    broker: {secret: "", subject: ""}
    controller: {secret: "", subject: ""}
external:
  type: ""
  protocol: SASL_SSL
  host: ""
  firstNodePort: 0
  annotations: {}
  loadBalancerSourceRanges: []
  loadBalancerClass: ""
  externalTrafficPolicy: ""
  tlsSecret: ""
  tlsRoute:
    parentRefs: []
    port: 443
    bootstrapHost: ""
    version: v1
    annotations: {}
networkPolicy:
  enabled: true
  clientsFrom: []
  externalFrom: []
  metricsFrom: []
monitoring:
  enabled: false
  interval: 30s
  labels: {}
  dashboardLabels: {grafana_dashboard: "1"}
  disabledAlerts: []
  consumerLag: 100000
  consumerLagSeconds: 900
  shareGroupLag: 10000
  certificateDays: 0
