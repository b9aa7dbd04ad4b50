# The resources that `drills: true` adds to ../plain. Delete them after the drill.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
