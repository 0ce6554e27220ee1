# Two engines of your own, small enough for one machine. Each gets a shard, a pair of writers and a lake. One SQL server and
# one feed cover both. It needs a running operator; without one, add --set operator.enabled=true.
operator:
  enabled: false
engines:
  - name: spot
    instruments: [ABC=0.01]
    shards: &shards
      - name: trades
        spec:
          instruments: [__ACCOUNT__]
          patterns: ["*"]
          replicas: 3
          storage: {size: 1Gi}
          limits: {segmentBytes: 16777216, logCacheBytes: 16777216}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
  - name: futures
    instruments: [ABC-DEC=0.5]
    currency: EUR
    shards: *shards
# What all engines have in common.
engine:
  standby: true
  backlog: 256MiB
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
history:
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
  sql:
    memory: 256MiB
    resources:
      requests: {cpu: 50m, memory: 128Mi}
