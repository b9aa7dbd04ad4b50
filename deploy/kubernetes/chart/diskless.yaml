# Values for brokers without volume claims: all topics are diskless. Add your bucket under `tieredStorage`.
diskless: true
broker:
  # Kubernetes evicts a pod that exceeds this. It covers the cache (2 GiB), unflushed records (1 GiB) and compaction.
  volume: {size: 10Gi}
  resources:
    requests: {ephemeral-storage: 4Gi}
# A drain copies no records.
scaleDown: {drainSeconds: 300}
