# The resources that `backup.enabled: true` adds to ../plain. `kubectl delete -k` also deletes the claim with the backups.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
