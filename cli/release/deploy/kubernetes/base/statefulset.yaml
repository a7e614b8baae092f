# Needs Kubernetes 1.28: from 1.27 on, the controller creates a deleted claim again for a pending pod, and from 1.28 on,
# the taint out-of-service, which releases the volumes of a dead machine, is stable.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: synod
spec:
  serviceName: synod-peers
  replicas: 1
  # Readiness needs a quorum, so an ordered start would wait for the first pod forever.
  podManagementPolicy: Parallel
  # A rolling update consults neither /ready/to-stop nor the disruption budget, so it could stop one member while
  # another is down. restart.sh replaces the pods instead.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: synod
  template:
    metadata:
      labels:
        app.kubernetes.io/name: synod
      annotations:
        kubectl.kubernetes.io/default-container: synod
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # The default policy would open the key files to the group at every start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Four members tolerate one failure, so the loss of a machine with two members would halt the chain. A mere
          # preference is not enough: a drain would move a member beside another one, and it would stay there.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: synod
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: synod
      initContainers:
        # Only this container mounts the key archives, so a running node cannot read another member's keys.
        - name: restore-keys
          image: synod
          command: [sh, /scripts/restore-keys.sh, /secrets/keys/$(POD_NAME).tar.gz]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          resources:
            limits:
              cpu: 500m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: scripts
              mountPath: /scripts
              readOnly: true
            - name: keys
              mountPath: /secrets/keys
              readOnly: true
      containers:
        - name: synod
          image: synod
          command: [sh, /scripts/start.sh]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SYNOD_HOME
              value: /tmp/home
            - name: SYNOD_PASSWORD_FILE
              value: /secrets/password/password
            - name: SYNOD_MEMBER_PASSWORD_FILE
              value: /secrets/password/password
            - name: SYNOD_RPC_LISTEN
              value: 0.0.0.0:8545
            - name: SYNOD_WEB_LISTEN
              value: 0.0.0.0:9100
            - name: SYNOD_RPC_HOSTS
              value: synod-rpc,synod-rpc.$(NAMESPACE),synod-rpc.$(NAMESPACE).svc,synod-rpc.$(NAMESPACE).svc.cluster.local
          ports:
            - name: rpc
              containerPort: 8545
            - name: web
              containerPort: 9100
            - name: peers
              containerPort: 30300
          # Allows a day, because the container may be waiting for founding, for maintenance or for a long replay.
          startupProbe:
            httpGet:
              path: /ready/started
              port: web
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280
          # Needs no quorum: restarting a healthy member does not bring the others back.
          livenessProbe:
            httpGet:
              path: /health
              port: web
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # /ready would also pass on a member that has lost its vote journal.
          readinessProbe:
            httpGet:
              path: /ready/voting
              port: web
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # The worst block under the default rules needs 3.1 GiB; see "Memory" in docs/sizing.md. All members execute
          # that block at the same time, so the memory is reserved.
          resources:
            requests:
              cpu: 500m
              memory: 4Gi
            limits:
              cpu: "2"
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            # An emptyDir would make `kubectl drain` refuse to evict the pod. start.sh empties this directory.
            - name: data
              mountPath: /tmp
              subPath: tmp
            - name: scripts
              mountPath: /scripts
              readOnly: true
            - name: password
              mountPath: /secrets/password
              readOnly: true
      volumes:
        - name: scripts
          configMap:
            name: synod-scripts
        - name: password
          secret:
            secretName: synod-password
            defaultMode: 0440
        - name: keys
          secret:
            secretName: synod-keys
            defaultMode: 0440
            # The keys do not exist before founding.
            optional: true
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
