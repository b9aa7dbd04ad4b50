# Values for a trial on one machine: one controller, one broker, no replication, plaintext clients and no authorization.
# After `kubectl port-forward millrace-broker-0 9094`, local clients connect to localhost:9094.
config:
  default.replication.factor: 1
  offsets.topic.replication.factor: 1
  min.insync.replicas: 1
  auto.create.topics.enable: true
controller:
  replicas: 1
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    limits: {memory: 256Mi}
  volume: {size: 1Gi}
broker:
  replicas: 1
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {cpu: 1, memory: 512Mi}
  volume: {size: 5Gi}
placement: {onePerMachine: false, rackFromZone: false}
disruptionBudgets: false
minReadySeconds: 0
clients: {protocol: PLAINTEXT, authorization: false}
external: {type: ClusterIP, protocol: PLAINTEXT, host: localhost}
