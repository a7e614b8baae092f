# The scripts that run inside a member's container. Compose mounts this directory, and Kubernetes mounts this ConfigMap.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: synod-scripts
    files:
      - export-chain.sh
      - export-keys.sh
      - founding.sh
      - restore-keys.sh
      - start.sh
      - volume.sh
