# Scales the Deployment `workers` with KEDA, by the records that the share group `workers` has not finished in the topic `jobs`.
# KEDA's `kafka` scaler reads only consumer groups, so the number comes from Prometheus.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: workers, namespace: shop}
spec:
  scaleTargetRef: {name: workers}
  # A share group has no backlog until its first member has joined.
  minReplicaCount: 1
  # The members of a share group can outnumber the partitions.
  maxReplicaCount: 50
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        query: max by (group, topic) (millrace_share_group_lag{namespace="millrace", group="workers", topic="jobs"})
        # One pod for every 100 unfinished records.
        threshold: "100"
        # A missing series is an unknown backlog, not an empty one.
        ignoreNullValues: "false"
