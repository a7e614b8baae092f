# One member of a consortium whose other members run elsewhere; see docs/kubernetes-member.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - public-service.yaml
images:
  - name: synod
    newName: registry.example/synod
    newTag: 0.10.0
patches:
  - path: disruption-budget.yaml
