# The chart with its defaults, for `kubectl apply -k`. The Namespace object is left out, because `kubectl delete -k` would
# delete it together with all volumes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
