# Values for brokers without volume claims: all topics are diskless. Add your bucket under `tieredStorage`.
diskless: true
broker:
  # Kubernetes evicts a pod that exceeds this. It covers the cache (2 GiB), unflushed records (1 GiB) and compaction.
  volume: {size: 10Gi}
  resources:
    requests: {ephemeral-storage: 4Gi}
  # Makes glibc return freed upload buffers to the kernel, which halves the memory of a busy broker.
  env: [{name: MALLOC_MMAP_THRESHOLD_, value: "1048576"}]
# A drain copies no records.
scaleDown: {drainSeconds: 300}
