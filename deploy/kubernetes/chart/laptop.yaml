# For trying it out on one machine: one controller, one broker, no replicas, and clients in plain text who may do everything.
# After `kubectl port-forward millrace-broker-0 9094` programs on the laptop find it at localhost:9094.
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
