# The committee on fewer than four machines, or on one; see docs/kubernetes.md. The image is set in ../committee.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../committee
patches:
  - path: shared-machines.yaml
