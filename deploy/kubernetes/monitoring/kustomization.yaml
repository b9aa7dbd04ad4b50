# The resources that `monitoring.enabled` adds to ../plain. Requires the Prometheus Operator.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
