# The cluster cannot see the other members, so it never knows that this one may stop. Move the pod with restart.sh.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: synod
spec:
  maxUnavailable: 0
