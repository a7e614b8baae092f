# Gives each member a stable host name, such as synod-0.synod-peers.
apiVersion: v1
kind: Service
metadata:
  name: synod-peers
spec:
  clusterIP: None
  # Readiness needs a quorum, so members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: synod
  ports:
    - name: peers
      port: 30300
      targetPort: peers
---
# Sends clients to the ready members.
apiVersion: v1
kind: Service
metadata:
  name: synod-rpc
spec:
  # An event filter exists only on the node that created it.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: synod
  ports:
    - name: rpc
      port: 8545
      targetPort: rpc
    - name: web
      port: 9100
      targetPort: web
