# One operator runs all four members; see docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
images:
  - name: synod
    newName: registry.example/synod
    newTag: 0.10.0
replicas:
  - name: synod
    count: 4
