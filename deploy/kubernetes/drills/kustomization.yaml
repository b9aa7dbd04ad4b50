# What `drills: true` adds to ../plain. Delete it again afterwards.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources: [rendered.yaml]
