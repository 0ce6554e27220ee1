# The older form for a single engine; begin a new installation with values-engines.yaml. It has one shard, a pair of writers, the lake and SQL.
# It needs a running operator; without one, add --set operator.enabled=true.
operator:
  enabled: false
engine:
  enabled: true
  standby: true
  instruments: [ABC=0.01]
  backlog: 256MiB
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
history:
  enabled: true
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
  sql:
    enabled: true
    memory: 256MiB
    resources:
      requests: {cpu: 50m, memory: 128Mi}
shards:
  - name: trades
    spec:
      instruments: [__ACCOUNT__]
      patterns: ["*"]
      replicas: 3
      storage: {size: 1Gi}
      limits: {segmentBytes: 16777216, logCacheBytes: 16777216}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
