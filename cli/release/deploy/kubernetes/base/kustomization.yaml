# What both variants share. There is no Namespace here, because `kubectl delete -k` would delete the volumes with it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../scripts
  - disruption-budget.yaml
  - services.yaml
  - statefulset.yaml
labels:
  - pairs:
      app.kubernetes.io/name: synod
