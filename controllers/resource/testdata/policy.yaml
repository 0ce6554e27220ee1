apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: storage-node
    app.kubernetes.io/managed-by: countinghouse-operator
    app.kubernetes.io/name: countinghouse
    countinghouse.io/shard: futures
  name: futures
  namespace: trading
  ownerReferences:
  - apiVersion: countinghouse.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: InstrumentShard
    name: futures
    uid: 0f9a
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: storage-node
          app.kubernetes.io/name: countinghouse
    - podSelector:
        matchLabels:
          countinghouse.io/storage-access: "true"
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: countinghouse-system
      podSelector:
        matchLabels:
          app.kubernetes.io/component: operator
          app.kubernetes.io/name: countinghouse
    ports:
    - port: 7100
      protocol: TCP
  - ports:
    - port: 7101
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/component: storage-node
      app.kubernetes.io/name: countinghouse
      countinghouse.io/shard: futures
  policyTypes:
  - Ingress
