# Your engine with the writer beside it, in one pod. Set both images. The engine calls localhost:7070 for gRPC, or
# https://localhost:7080 for JSON, with the certificate in /tls. Use it instead of the chart's writer.
# It has no standby: if the node dies, the engine dies too. Give --engine your engine's name before the first start.
apiVersion: v1
kind: Service
metadata:
  name: engine
  labels: # while a Service has these, shards with records cannot be deleted
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: writer
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: writer
  ports: # for followers of the feed
    - {name: grpc, port: 7070, targetPort: 7070, protocol: TCP, appProtocol: tls}
    - {name: https, port: 7080, targetPort: 7080, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: engine
spec:
  replicas: 1
  serviceName: engine
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: writer
  template:
    metadata:
      labels: # with these, the operator retains the volume, and holds the pod while it is unsafe to stop
        app.kubernetes.io/name: countinghouse
        app.kubernetes.io/component: writer
        countinghouse.io/storage-access: "true"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # As a sidecar, it is ready before the engine starts, and stops after it.
        - name: writer
          restartPolicy: Always
          image: countinghouse:dev
          imagePullPolicy: IfNotPresent
          command: [/countinghouse, sidecar]
          args:
            - --engine=engine
            - --dir=/data/writer
            - --shards=/shards/shards.yaml
            - --tls-dir=/tls
            - --listen=:7070
            - --http-listen=:7080
            - --metrics-listen=:7071
            - --log-format=json
          env:
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: metrics, containerPort: 7071, protocol: TCP}
          startupProbe:
            httpGet: {path: /readyz, port: 7071}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: 7071}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: 7071}
            periodSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: 200m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
      containers:
        - name: engine
          image: your-engine
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: countinghouse-shards}
        - name: tls
          secret:
            secretName: countinghouse-exchange-tls
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
---
# The operator labels the pod while stopping it would strand records.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: engine-unsafe-to-stop
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: writer
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: Exists}
