# The chart with its defaults, for `kubectl apply -k`. The namespace is not part of it: `kubectl delete -k` would take it away
# with all volumes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
