# ../plain with `ownVolumes: false`: nothing runs as root. Use it with storage that honours fsGroup, such as cloud disks.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../plain]
patches:
  - target: {kind: StatefulSet}
    patch: '[{"op": "remove", "path": "/spec/template/spec/initContainers/0"}]'
