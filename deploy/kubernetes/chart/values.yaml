# The defaults are for production: three machines, three replicas, TLS, logins and rules. laptop.yaml is for trying it out.

image:
  repository: localhost/millrace
  # The chart's appVersion where it is empty.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

clusterDomain: cluster.local

# Keys for every node, as `millrace keys` lists them. They win over what the chart sets. They can be read in the pods'
# definitions: give secrets by `env`, as MILLRACE_CONF_….
config:
  default.replication.factor: 3
  offsets.topic.replication.factor: 3
  # Taken when the cluster begins; later `millrace config set brokers` changes it.
  min.insync.replicas: 2
  auto.create.topics.enable: false

controller:
  # Pod N is node 9000 + N.
  replicas: 3
  config: {}
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {cpu: 1, memory: 512Mi}
  volume:
    size: 2Gi
    # The cluster's default where it is empty.
    storageClass: ""
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

broker:
  # Pod N is node N.
  replicas: 3
  config: {}
  # The page cache counts against the limit: what does not fit is read from the disk.
  resources:
    requests: {cpu: 500m, memory: 4Gi}
    limits: {cpu: 4, memory: 4Gi}
  volume:
    size: 100Gi
    storageClass: ""
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

# With fewer replicas, the brokers that go are drained first, and the controllers give up their votes.
scaleDown:
  # Bytes a second that each broker sends and fetches for it.
  throttle: 50000000
  # After so long Kubernetes kills a broker, drained or not; its volume stays.
  drainSeconds: 7200
  # Of the container `scale`, which waits beside every node.
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {cpu: 500m, memory: 512Mi}

# A pod in which `millrace drill --pods` is run. It may create and delete pods of the namespace, also such that see the
# processes of their machine: turn it off again afterwards.
drills: false

placement:
  # No two brokers on one machine, nor two controllers; with false that is only preferred.
  onePerMachine: true
  # The label of machines over whose values pods are spread.
  zoneLabel: topology.kubernetes.io/zone
  # DoNotSchedule leaves a pod waiting rather than putting it into a zone that has more than another.
  whenZonesAreUneven: ScheduleAnyway
  # broker.rack is the zone of the broker's machine. It takes a ClusterRole that reads Nodes.
  rackFromZone: true

# One broker and one controller may be evicted at a time, and the next only when that one is ready again.
disruptionBudgets: true

# A rollout waits so long after a pod is ready: no less than the cluster's DNS remembers its old address.
minReadySeconds: 5

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Before a node starts, a container of root that may do nothing but chown gives it the top of its volume: folders of the machine
# (hostPath) and NFS do not heed fsGroup. With false nothing runs as root, as the Pod Security Standard `restricted` demands.
ownVolumes: true

clients:
  # At port 9092. SASL_SSL, SSL (with a client's certificate), SASL_PLAINTEXT or PLAINTEXT.
  protocol: SASL_SSL
  # Nobody may do what no rule (ACL) allows, except the admin and `superUsers`.
  authorization: true
  superUsers: []

# The first user, who logs in by SCRAM-SHA-512 and may do everything.
admin:
  # A Secret with `username` and `password`. Where it is empty, RELEASE-admin is made, with a drawn password.
  existingSecret: ""

tls:
  # Where the nodes' certificates come from: generated, certManager or existing.
  source: generated
  # Of generated and certManager. Both renew when a third is left; `millrace status --check` complains when 30 days are.
  validDays: 365
  # More names and addresses at which brokers are dialled.
  extraNames: []
  certManager:
    # Its Secrets must carry ca.crt, as those of the CA and Vault issuers do.
    issuerRef: {name: "", kind: Issuer, group: cert-manager.io}
  existing:
    # Secrets with tls.key, tls.crt and ca.crt, and the subjects of their certificates (CN=RELEASE-ROLE where empty).
    broker: {secret: "", subject: ""}
    controller: {secret: "", subject: ""}

# Clients outside of Kubernetes: a Service for each broker, and one to begin at.
external:
  # NodePort or LoadBalancer; ClusterIP for `kubectl port-forward`; none where it is empty.
  type: ""
  protocol: SASL_SSL
  # What clients dial, with {id} for the broker's number. Where it is empty: the address of its load balancer, or of its machine.
  host: ""
  # Of NodePort: the port to begin at; broker N has the one N + 1 above it. Kubernetes chooses where it is 0.
  firstNodePort: 0
  # {id} in a value is the broker's number, or `bootstrap`.
  annotations: {}
  loadBalancerSourceRanges: []

networkPolicy:
  # The ports of the quorum and of replication are open to this cluster's nodes alone.
  enabled: true
  # Who may reach the other ports, as the `from` of a NetworkPolicy; everybody where it is empty.
  clientsFrom: []
  externalFrom: []
  metricsFrom: []

monitoring:
  # A ServiceMonitor, a PrometheusRule, and a dashboard for Grafana's sidecar. Needs the Prometheus Operator.
  enabled: false
  interval: 30s
  # By which your Prometheus selects the first two.
  labels: {}
  dashboardLabels: {grafana_dashboard: "1"}
