# An exchange for IF2501, IC2501 and IH2501, whose terms it knows. It waits for the
# shards, takes orders on port 7070, and keeps its outbox on a volume. Use it instead of the
# chart's exchange, not beside it: the later one fences the other.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: exchange-outbox
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: exchange
  labels: # while a Service has these, shards with records cannot be deleted
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP}
    - {name: metrics, port: 7071, targetPort: metrics, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: exchange
spec:
  replicas: 1
  serviceName: exchange
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
  template:
    metadata:
      labels:
        app.kubernetes.io/name: countinghouse
        app.kubernetes.io/component: exchange
        countinghouse.io/storage-access: "true"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: exchange
          image: countinghouse:dev
          imagePullPolicy: IfNotPresent
          command: [/exchange]
          args:
            - --shards=/shards/shards.yaml
            - --cluster=countinghouse
            - --outbox=/data/outbox
            - --listen=:7070
            - --metrics-listen=:7071
            - --quota=4GiB
            - --storage-wait=2m
            - --close-wait=20s
            - --log-format=json
            - --tls-dir=/tls
          env:
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: exchange-outbox
        # The operator writes it when the shards are formed, and changes it with their members.
        - name: shards
          configMap: {name: countinghouse-shards, optional: true}
        - name: tls
          secret:
            secretName: countinghouse-exchange-tls
---
# An eviction would stop trading. Before a node is drained, delete the pod at a time that suits.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: exchange
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
