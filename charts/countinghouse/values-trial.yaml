# A whole venue in one release, small enough for one machine: operator, two shards, two exchanges, a gateway and the lake.
exchange:
  enabled: true
  quota: 256MiB
  takeoverAfter: 2s
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 256Mi}
  subscriberResources:
    requests: {cpu: 50m, memory: 64Mi}
gateway:
  enabled: true
  replicas: 1
  role: trader
  tls:
    hostNames: [localhost]
history:
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
shards:
  - name: futures
    spec:
      instruments: [IF2501, IC2501, IH2501]
      replicas: 3
      storage: {size: 1Gi}
      limits: {segmentBytes: 16777216, logCacheBytes: 16777216}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
  - name: accounts
    spec:
      instruments: [__ACCOUNT__]
      replicas: 1
      storage: {size: 1Gi}
      limits: {segmentBytes: 16777216, logCacheBytes: 16777216}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
