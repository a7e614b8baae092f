# Lets members share a machine, whose loss then halts the chain.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: synod
spec:
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: null
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: synod
      containers:
        # Four full reservations would need 16 GiB and more than two cores. The limits stay.
        - name: synod
          resources:
            requests:
              cpu: 100m
              memory: 512Mi
