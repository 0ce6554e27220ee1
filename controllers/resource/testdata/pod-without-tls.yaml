apiVersion: v1
kind: Pod
metadata:
  annotations:
    countinghouse.io/built: d906c3b98f77e518
    countinghouse.io/spec-hash: 0a60bec515bdb337
  labels:
    app.kubernetes.io/component: storage-node
    app.kubernetes.io/managed-by: countinghouse-operator
    app.kubernetes.io/name: countinghouse
    countinghouse.io/member: futures-3
    countinghouse.io/shard: futures
  name: futures-3
  namespace: trading
  ownerReferences:
  - apiVersion: countinghouse.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: InstrumentShard
    name: futures
    uid: 0f9a
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - --cluster=cffex
    - --shard=futures
    - --id=futures-3
    - --listen=:7100
    - --advertise=futures-3.futures-peers.trading.svc:7100
    - --metrics-listen=:7101
    - --data-dir=/data/member
    - --log-format=json
    - --stop-grace=20s
    - --heartbeat-timeout=1s
    - --memtable-bytes=67108864
    - --segment-bytes=67108864
    - --log-cache-bytes=67108864
    - --in-flight-bytes=67108864
    - --append-window=64
    - --queries-max=256
    - --disk-reserve-bytes=268435456
    - --snapshot-send-bytes-per-second=104857600
    - --join
    command:
    - /storagenode
    env:
    - name: GOMEMLIMIT
      valueFrom:
        resourceFieldRef:
          divisor: "0"
          resource: limits.memory
    - name: GOMEMLIMIT_PERCENT
      value: "85"
    - name: COUNTINGHOUSE_INSECURE
      value: "true"
    image: countinghouse:v1
    imagePullPolicy: IfNotPresent
    livenessProbe:
      failureThreshold: 6
      httpGet:
        path: /healthz
        port: 7101
        scheme: HTTP
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 5
    name: storagenode
    ports:
    - containerPort: 7100
      name: grpc
      protocol: TCP
    - containerPort: 7101
      name: metrics
      protocol: TCP
    readinessProbe:
      failureThreshold: 2
      httpGet:
        path: /readyz
        port: 7101
        scheme: HTTP
      periodSeconds: 5
      successThreshold: 1
      timeoutSeconds: 5
    resources:
      limits:
        memory: 2Gi
      requests:
        cpu: 500m
        memory: 512Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      privileged: false
      readOnlyRootFilesystem: true
    startupProbe:
      failureThreshold: 360
      httpGet:
        path: /healthz
        port: 7101
        scheme: HTTP
      periodSeconds: 5
      successThreshold: 1
      timeoutSeconds: 5
    volumeMounts:
    - mountPath: /data
      name: data
  enableServiceLinks: false
  hostname: futures-3
  restartPolicy: Always
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  subdomain: futures-peers
  terminationGracePeriodSeconds: 30
  topologySpreadConstraints:
  - labelSelector:
      matchExpressions:
      - key: countinghouse.io/leaving
        operator: DoesNotExist
      matchLabels:
        app.kubernetes.io/component: storage-node
        app.kubernetes.io/name: countinghouse
        countinghouse.io/shard: futures
    maxSkew: 1
    nodeTaintsPolicy: Honor
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: DoNotSchedule
  - labelSelector:
      matchExpressions:
      - key: countinghouse.io/leaving
        operator: DoesNotExist
      matchLabels:
        app.kubernetes.io/component: storage-node
        app.kubernetes.io/name: countinghouse
        countinghouse.io/shard: futures
    maxSkew: 1
    nodeTaintsPolicy: Honor
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
  volumes:
  - name: data
    persistentVolumeClaim:
      claimName: futures-3
status: {}
