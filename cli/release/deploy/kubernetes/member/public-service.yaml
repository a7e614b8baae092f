# The address at which the other organisations' nodes reach this member. It exposes only the peer port.
apiVersion: v1
kind: Service
metadata:
  name: synod-public
  labels:
    app.kubernetes.io/name: synod
spec:
  type: LoadBalancer
  # The node limits connections by their source address, which the default policy would hide.
  externalTrafficPolicy: Local
  # A member becomes ready only after it has connected to its peers.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: synod
  ports:
    - name: peers
      port: 30300
      targetPort: peers
