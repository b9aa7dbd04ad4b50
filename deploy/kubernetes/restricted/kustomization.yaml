# ../plain with `ownVolumes: false`: nothing runs as root. For storage that heeds fsGroup, as the disks of clouds do.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../plain]
patches:
  - target: {kind: StatefulSet}
    patch: '[{"op": "remove", "path": "/spec/template/spec/initContainers/0"}]'
