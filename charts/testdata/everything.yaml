---
# Source: countinghouse/templates/operator.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "x-operator"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: operator
      app.kubernetes.io/instance: "x"
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {protocol: TCP, port: 8080}
        - {protocol: TCP, port: 8081}
  egress:
    - ports:
        - {protocol: UDP, port: 53}
        - {protocol: TCP, port: 53}
    - ports:
        - {protocol: TCP, port: 443}
        - {protocol: TCP, port: 6443}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: storage-node
      ports:
        - {protocol: TCP, port: 7100}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: exchange
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: writer
      ports:
        - {protocol: TCP, port: 7071}
---
# Source: countinghouse/templates/exchange.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "x-exchange"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  maxUnavailable: 1
  # A dead pod must be evictable even while its partner is in the other budget.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
      app.kubernetes.io/instance: "x"
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: DoesNotExist}
---
# Source: countinghouse/templates/exchange.yaml
# The operator moves a pod into this budget while stopping it would lose records or interrupt trading. The pod's
# annotation of the same name as the label says why.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "x-exchange-unsafe-to-stop"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
      app.kubernetes.io/instance: "x"
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: Exists}
---
# Source: countinghouse/templates/gateway.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "x-gateway"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: gateway
      app.kubernetes.io/instance: "x"
---
# Source: countinghouse/templates/operator.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "x-operator"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: operator
      app.kubernetes.io/instance: "x"
---
# Source: countinghouse/templates/exchange.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "x-exchange"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
---
# Source: countinghouse/templates/history.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "x-history"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
---
# Source: countinghouse/templates/operator.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "x-operator"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
---
# Source: countinghouse/templates/exchange.yaml
# The pods always mount it, so that no change of the contracts restarts them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: "x-exchange-instruments"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
data:
  instruments.yaml: |
    currency: CNY
    minor_unit: "0.01"
    instruments: []
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: "x-dashboard"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    grafana_dashboard: "1"
data:
  countinghouse.json: |
    {
      "title": "Countinghouse",
      "uid": "countinghouse",
      "tags": [
        "countinghouse"
      ],
      "timezone": "browser",
      "schemaVersion": 39,
      "editable": true,
      "refresh": "10s",
      "time": {
        "from": "now-30m",
        "to": "now"
      },
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "datasource",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "namespace",
            "label": "namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(countinghouse_raft_leader, namespace)",
            "definition": "label_values(countinghouse_raft_leader, namespace)",
            "refresh": 2,
            "includeAll": true,
            "multi": true,
            "allValue": ".*",
            "current": {
              "text": "All",
              "value": "$__all"
            }
          },
          {
            "name": "cluster",
            "label": "cluster",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(up{namespace=~\"$namespace\"}, countinghouse_io_cluster)",
            "definition": "label_values(up{namespace=~\"$namespace\"}, countinghouse_io_cluster)",
            "refresh": 2,
            "includeAll": true,
            "multi": true,
            "allValue": ".*",
            "current": {
              "text": "All",
              "value": "$__all"
            }
          },
          {
            "name": "shard",
            "label": "shard",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(countinghouse_raft_leader{namespace=~\"$namespace\"}, countinghouse_io_shard)",
            "definition": "label_values(countinghouse_raft_leader{namespace=~\"$namespace\"}, countinghouse_io_shard)",
            "refresh": 2,
            "includeAll": true,
            "multi": true,
            "allValue": ".*",
            "current": {
              "text": "All",
              "value": "$__all"
            }
          }
        ]
      },
      "panels": [
        {
          "type": "row",
          "title": "Clusters",
          "gridPos": {
            "h": 1,
            "w": 24,
            "x": 0,
            "y": 0
          },
          "collapsed": false,
          "panels": [],
          "id": 39
        },
        {
          "type": "timeseries",
          "title": "Records a second",
          "id": 40,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 0,
            "y": 1
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "deriv((max by (namespace, countinghouse_io_cluster) (countinghouse_exchange_published_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"} or countinghouse_writer_published_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}))[2m:15s])",
              "legendFormat": "{{namespace}}/{{countinghouse_io_cluster}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Writers that are ready",
          "id": 41,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 6,
            "y": 1
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace, countinghouse_io_cluster) (countinghouse_writer_ready{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"})",
              "legendFormat": "{{namespace}}/{{countinghouse_io_cluster}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Common feed: clusters in reach",
          "id": 42,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 12,
            "y": 1
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (namespace, name) (countinghouse_feed_cluster_up{namespace=~\"$namespace\",name=~\"$cluster\"})",
              "legendFormat": "{{namespace}}/{{name}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Common feed: transactions a second",
          "id": 43,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 18,
            "y": 1
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace, name) (rate(countinghouse_feed_transactions_total{namespace=~\"$namespace\",name=~\"$cluster\"}[1m]))",
              "legendFormat": "{{namespace}}/{{name}}"
            }
          ]
        },
        {
          "type": "row",
          "title": "Exchange",
          "gridPos": {
            "h": 1,
            "w": 24,
            "x": 0,
            "y": 9
          },
          "collapsed": false,
          "panels": [],
          "id": 1
        },
        {
          "type": "timeseries",
          "title": "Requests",
          "id": 2,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 10
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (countinghouse_io_cluster, request, result) (rate(countinghouse_exchange_requests_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m]))",
              "legendFormat": "{{countinghouse_io_cluster}} {{request}} {{result}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Request latency",
          "id": 3,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 10
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (countinghouse_io_cluster, le) (rate(countinghouse_exchange_request_latency_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])))",
              "legendFormat": "{{countinghouse_io_cluster}} p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (countinghouse_io_cluster, le) (rate(countinghouse_exchange_request_latency_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])))",
              "legendFormat": "{{countinghouse_io_cluster}} p99"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Time to durability",
          "id": 4,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 10
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (countinghouse_io_cluster, le) (rate(countinghouse_exchange_durable_wait_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])))",
              "legendFormat": "{{countinghouse_io_cluster}} p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (countinghouse_io_cluster, le) (rate(countinghouse_exchange_durable_wait_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])))",
              "legendFormat": "{{countinghouse_io_cluster}} p99"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Outbox: free space",
          "id": 5,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 18
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_exchange_outbox_free_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}} records"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Waiting for delivery",
          "id": 6,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 18
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_subscriber_lag_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{countinghouse_io_cluster}} {{shard}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Delivery lag",
          "id": 7,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 18
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_subscriber_lag_age_seconds{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{countinghouse_io_cluster}} {{shard}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Refused, dropped",
          "id": 8,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 0,
            "y": 26
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(countinghouse_exchange_backlog_refused_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "refused {{pod}}"
            },
            {
              "refId": "B",
              "expr": "countinghouse_exchange_dropped_records_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "dropped {{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Delivery: errors",
          "id": 9,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 6,
            "y": 26
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(countinghouse_subscriber_errors_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{countinghouse_io_cluster}} {{shard}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Instruments that the map misplaces",
          "id": 10,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 12,
            "y": 26
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_shards_ignored_instruments{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Records since the last checkpoint",
          "id": 31,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 18,
            "y": 26
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_exchange_unsaved_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Active exchange",
          "id": 32,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 0,
            "y": 34
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_pair_active{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Standby lag",
          "id": 33,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 6,
            "y": 34
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_standby_lag_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Age of the newest checkpoint",
          "id": 34,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 12,
            "y": 34
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_exchange_checkpoint_age_seconds{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Last takeover",
          "id": 35,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 6,
            "x": 18,
            "y": 34
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_pair_takeover_seconds{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}: time without requests, s"
            },
            {
              "refId": "B",
              "expr": "countinghouse_pair_lost_records_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}: records lost"
            }
          ]
        },
        {
          "type": "row",
          "title": "Shards",
          "gridPos": {
            "h": 1,
            "w": 24,
            "x": 0,
            "y": 42
          },
          "collapsed": false,
          "panels": [],
          "id": 11
        },
        {
          "type": "timeseries",
          "title": "Leader",
          "id": 12,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 43
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (countinghouse_raft_leader{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Records on a quorum",
          "id": 13,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 43
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (countinghouse_io_cluster, countinghouse_io_shard) (rate(countinghouse_node_records_acknowledged_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}[1m]))",
              "legendFormat": "{{countinghouse_io_cluster}} {{countinghouse_io_shard}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Append latency",
          "id": 14,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 43
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le, countinghouse_io_cluster, countinghouse_io_shard) (rate(countinghouse_node_append_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}[1m])))",
              "legendFormat": "p99 {{countinghouse_io_cluster}} {{countinghouse_io_shard}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Replication lag",
          "id": 15,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 51
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_raft_member_lag_entries{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "{{member}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Log sync latency",
          "id": 16,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 51
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le, pod) (rate(countinghouse_wal_fsync_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}[1m])))",
              "legendFormat": "p99 {{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Free space",
          "id": 17,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 51
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_raft_disk_free_bytes{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Term",
          "id": 18,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 59
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_raft_term{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Tables",
          "id": 19,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 59
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_store_table_bytes{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Damage, doubt, full disks",
          "id": 20,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 59
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_raft_damaged{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "damaged {{pod}}"
            },
            {
              "refId": "B",
              "expr": "countinghouse_raft_disk_full{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "full {{pod}}"
            },
            {
              "refId": "C",
              "expr": "countinghouse_replica_in_doubt{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}",
              "legendFormat": "in doubt {{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Repairs",
          "id": 36,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 67
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "increase(countinghouse_replica_repairs_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}[1h]) > 0",
              "legendFormat": "{{what}} {{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Age of the last scrub",
          "id": 37,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 67
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "time() - (countinghouse_replica_scrub_completed_timestamp_seconds{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"} > 0)",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Scrubbing",
          "id": 38,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 67
          },
          "fieldConfig": {
            "defaults": {
              "unit": "Bps",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(countinghouse_replica_scrubbed_bytes_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster|\",countinghouse_io_shard=~\"$shard\"}[5m])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "row",
          "title": "Operator",
          "gridPos": {
            "h": 1,
            "w": 24,
            "x": 0,
            "y": 75
          },
          "collapsed": false,
          "panels": [],
          "id": 21
        },
        {
          "type": "timeseries",
          "title": "Reconciliations",
          "id": 22,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 0,
            "y": 76
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (result) (rate(controller_runtime_reconcile_total{controller=\"instrumentshard\"}[1m]))",
              "legendFormat": "{{result}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Queue",
          "id": 23,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 12,
            "y": 76
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "workqueue_depth{name=\"instrumentshard\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "row",
          "title": "History",
          "gridPos": {
            "h": 1,
            "w": 24,
            "x": 0,
            "y": 84
          },
          "collapsed": false,
          "panels": [],
          "id": 24
        },
        {
          "type": "timeseries",
          "title": "Export lag",
          "id": 25,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 85
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (namespace, countinghouse_io_cluster) (countinghouse_exchange_published_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"} or countinghouse_writer_published_records{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}) - max by (namespace, countinghouse_io_cluster) (countinghouse_exporter_exported_global_seq{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"})",
              "legendFormat": "{{namespace}}/{{countinghouse_io_cluster}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Records exported",
          "id": 26,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 85
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(countinghouse_exporter_records_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "Exports: errors",
          "id": 27,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 85
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "increase(countinghouse_exporter_failures_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{pod}} failed"
            },
            {
              "refId": "B",
              "expr": "increase(countinghouse_exporter_commit_retries_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{pod}} commits repeated"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "SQL: statements",
          "id": 28,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 0,
            "y": 93
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(countinghouse_sql_statements_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{pod}}"
            },
            {
              "refId": "B",
              "expr": "rate(countinghouse_sql_statements_failed_total{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[1m])",
              "legendFormat": "{{pod}} failed"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "SQL: query latency",
          "id": 29,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 8,
            "y": 93
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le, pod) (rate(countinghouse_sql_statement_seconds_bucket{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}[5m])))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "type": "timeseries",
          "title": "SQL: clients",
          "id": 30,
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "h": 8,
            "w": 8,
            "x": 16,
            "y": 93
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom"
            },
            "tooltip": {
              "mode": "multi"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "countinghouse_sql_connections{namespace=~\"$namespace\",countinghouse_io_cluster=~\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        }
      ]
    }
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: system-x-operator
  namespace: "trading"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    verbs:
    - create
    - delete
    - get
    - update
  - apiGroups:
    - ""
    resources:
    - namespaces
    verbs:
    - get
  - apiGroups:
    - ""
    resources:
    - nodes
    verbs:
    - list
  - apiGroups:
    - ""
    resources:
    - persistentvolumeclaims
    - pods
    - services
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - ""
    resources:
    - persistentvolumes
    verbs:
    - get
    - patch
  - apiGroups:
    - ""
    resources:
    - secrets
    verbs:
    - create
    - delete
    - get
    - list
    - update
    - watch
  - apiGroups:
    - ""
    - events.k8s.io
    resources:
    - events
    verbs:
    - create
    - patch
  - apiGroups:
    - apiextensions.k8s.io
    resourceNames:
    - instrumentshards.countinghouse.io
    resources:
    - customresourcedefinitions
    verbs:
    - get
    - update
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards
    verbs:
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards/finalizers
    verbs:
    - update
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards/status
    verbs:
    - get
    - patch
    - update
  - apiGroups:
    - networking.k8s.io
    resources:
    - networkpolicies
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - policy
    resources:
    - poddisruptionbudgets
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: system-x-operator
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    verbs:
    - create
    - delete
    - get
    - update
  - apiGroups:
    - ""
    resources:
    - namespaces
    verbs:
    - get
  - apiGroups:
    - ""
    resources:
    - nodes
    verbs:
    - list
  - apiGroups:
    - ""
    resources:
    - persistentvolumeclaims
    - pods
    - services
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - ""
    resources:
    - persistentvolumes
    verbs:
    - get
    - patch
  - apiGroups:
    - ""
    resources:
    - secrets
    verbs:
    - create
    - delete
    - get
    - list
    - update
    - watch
  - apiGroups:
    - ""
    - events.k8s.io
    resources:
    - events
    verbs:
    - create
    - patch
  - apiGroups:
    - apiextensions.k8s.io
    resourceNames:
    - instrumentshards.countinghouse.io
    resources:
    - customresourcedefinitions
    verbs:
    - get
    - update
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards
    verbs:
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards/finalizers
    verbs:
    - update
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards/status
    verbs:
    - get
    - patch
    - update
  - apiGroups:
    - networking.k8s.io
    resources:
    - networkpolicies
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
  - apiGroups:
    - policy
    resources:
    - poddisruptionbudgets
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - update
    - watch
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "x-operator-leases"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
rules:
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    verbs:
    - create
    - get
    - patch
    - update
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: system-x-operator
  namespace: "trading"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: system-x-operator}
subjects:
  - {kind: ServiceAccount, name: "x-operator", namespace: "system"}
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: system-x-operator
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: system-x-operator}
subjects:
  - {kind: ServiceAccount, name: "x-operator", namespace: "system"}
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "x-operator-leases"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: x-operator-leases}
subjects:
  - {kind: ServiceAccount, name: "x-operator", namespace: "system"}
---
# Source: countinghouse/templates/exchange.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-exchange"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: "tls"}
    - {name: metrics, port: 7071, targetPort: metrics, protocol: TCP}
---
# Source: countinghouse/templates/exchange.yaml
# For clients that only read. The operator keeps the exchange that takes orders out of it, as
# long as another one stands by.
apiVersion: v1
kind: Service
metadata:
  name: "x-exchange-readers"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    countinghouse.io/reads: "true"
  ports:
    - {name: grpc, port: 7070, targetPort: readers, protocol: TCP, appProtocol: "tls"}
---
# Source: countinghouse/templates/exchange.yaml
# An address that outlives the pod, for its partner and for gateways. A rolling upgrade
# replaces both pods sooner than name servers and clients forget their addresses.
apiVersion: v1
kind: Service
metadata:
  name: "x-exchange-0"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
  annotations:
    countinghouse.io/claim: data-x-exchange-0=10Gi
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    statefulset.kubernetes.io/pod-name: x-exchange-0
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: "tls"}
---
# Source: countinghouse/templates/exchange.yaml
# An address that outlives the pod, for its partner and for gateways. A rolling upgrade
# replaces both pods sooner than name servers and clients forget their addresses.
apiVersion: v1
kind: Service
metadata:
  name: "x-exchange-1"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
  annotations:
    countinghouse.io/claim: data-x-exchange-1=10Gi
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    statefulset.kubernetes.io/pod-name: x-exchange-1
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: "tls"}
---
# Source: countinghouse/templates/exchange.yaml
# Names for the pods.
apiVersion: v1
kind: Service
metadata:
  name: "x-exchange-pods"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: "tls"}
---
# Source: countinghouse/templates/gateway.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-gateway"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    countinghouse.io/certificate: demo-trader-alice-tls
spec:
  type: LoadBalancer
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
  ports:
    - {name: https, port: 443, targetPort: https, protocol: TCP}
---
# Source: countinghouse/templates/gateway.yaml
# Only one pod knows a FIX session, so each pod has its own address.
apiVersion: v1
kind: Service
metadata:
  name: "x-gateway-fix-0"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    countinghouse.io/certificate: demo-trader-alice-tls
    countinghouse.io/claim: fix-sessions-x-gateway-0=2Gi
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    statefulset.kubernetes.io/pod-name: x-gateway-0
  ports:
    - {name: fix, port: 9878, targetPort: fix, protocol: TCP}
---
# Source: countinghouse/templates/gateway.yaml
# Only one pod knows a FIX session, so each pod has its own address.
apiVersion: v1
kind: Service
metadata:
  name: "x-gateway-fix-1"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    countinghouse.io/certificate: demo-trader-alice-tls
    countinghouse.io/claim: fix-sessions-x-gateway-1=2Gi
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    statefulset.kubernetes.io/pod-name: x-gateway-1
  ports:
    - {name: fix, port: 9878, targetPort: fix, protocol: TCP}
---
# Source: countinghouse/templates/history.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-history"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    countinghouse.io/certificate: demo-exporter-tls
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
  ports:
    - {name: postgresql, port: 5432, targetPort: postgresql, protocol: TCP}
    - {name: flight-sql, port: 5433, targetPort: flight-sql, protocol: TCP}
---
# Source: countinghouse/templates/history.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-history-pods"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
  ports:
    - {name: metrics, port: 7201, targetPort: sql-metrics, protocol: TCP}
---
# Source: countinghouse/templates/history.yaml
# The exchanges ask it before a venue begins, and so before the SQL server is ready.
apiVersion: v1
kind: Service
metadata:
  name: "x-history-checkpoints"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    countinghouse.io/cluster: "demo"
  annotations:
    countinghouse.io/certificate: "demo-exporter-tls"
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
  ports:
    - {name: checkpoints, port: 7300, targetPort: checkpoints, protocol: TCP}
---
# Source: countinghouse/templates/history.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-history-catalog"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
  ports:
    - {name: catalog, port: 8181, targetPort: catalog, protocol: TCP}
---
# Source: countinghouse/templates/operator.yaml
apiVersion: v1
kind: Service
metadata:
  name: "x-operator-metrics"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
  ports:
    - {name: metrics, port: 8080, targetPort: metrics, protocol: TCP}
---
# Source: countinghouse/templates/history.yaml
# Exporter and SQL server share a pod, since most volumes can be mounted on one node only.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "x-history"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  replicas: 1
  # These are the defaults. Server-side apply can remove them for Recreate only if they are stated.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}}
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: history
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: history
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: countinghouse
        countinghouse.io/storage-access: "true"
        team: records
    spec:
      serviceAccountName: "x-history"
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: exporter
          image: registry.example/countinghouse-lake:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 200m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/exporter]
          args:
            - --shards=/shards/shards.yaml
            - "--lake=s3://history/demo"
            - --interval=3s
            - --keep-files=1h
            - --keep-snapshots=24h
            - --metrics-listen=:7200
            - --log-level=info
            - --log-format=json
            - --tls-dir=/tls
            - --catalog-listen=:8181
            - --catalog-listen-token-file=/catalog/token
            - --keep-hot=168h
            - --checkpoint-listen=:7300
          env:
            
            - {name: AWS_REGION, value: "eu-1"}
            - {name: AWS_ENDPOINT_URL, value: "https://s3.example"}
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
            - {name: COUNTINGHOUSE_INSECURE, value: "true"}
            # A restored copy of this pod in another namespace must not write to the same lake.
            - {name: COUNTINGHOUSE_LAKE_OWNER, value: "system"}
          envFrom:
            - secretRef: {name: "history-s3"}
          ports:
            - {name: metrics, containerPort: 7200, protocol: TCP}
            - {name: catalog, containerPort: 8181, protocol: TCP}
            - {name: checkpoints, containerPort: 7300, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          volumeMounts:
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: exporter-tmp, mountPath: /tmp}
            - {name: catalog, mountPath: /catalog, readOnly: true}
        - name: sql
          image: registry.example/countinghouse-lake:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 200m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/countinghouse-sql]
          args:
            - --shards=/shards/shards.yaml
            - "--lake=s3://history/demo"
            - --pg-listen=:5432
            - --flight-listen=:5433
            - --metrics-listen=:7201
            - --memory=1GiB
            - --connections-max=100
            - --statement-timeout=5m
            - --log-level=info
            - --log-format=json
            - --tls-dir=/tls
            - --password-file=/passwords/passwords
          env:
            
            - {name: AWS_REGION, value: "eu-1"}
            - {name: AWS_ENDPOINT_URL, value: "https://s3.example"}
          envFrom:
            - secretRef: {name: "history-s3"}
          ports:
            - {name: postgresql, containerPort: 5432, protocol: TCP}
            - {name: flight-sql, containerPort: 5433, protocol: TCP}
            - {name: sql-metrics, containerPort: 7201, protocol: TCP}
          # Until every node knows that the pod is terminating, the Service still sends clients here.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          # The server does not listen until there are shards. Allow it an hour.
          startupProbe:
            httpGet: {path: /healthz, port: sql-metrics}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: sql-metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: sql-metrics}
            periodSeconds: 5
          volumeMounts:
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: passwords, mountPath: /passwords, readOnly: true}
      volumes:
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: demo-shards}
        - name: tls
          secret:
            secretName: "demo-exporter-tls"
        - name: authorities
          secret:
            secretName: "s3-ca"
            items: [{key: ca.crt, path: ca.crt}]
        - name: catalog
          secret:
            secretName: "history-catalog"
        # Records that are read back from the lake, 2 GiB at most, and copies of its files.
        - name: exporter-tmp
          emptyDir: {}
        # Queries spill here: 10 GiB at most.
        - name: tmp
          emptyDir: {}
        - name: passwords
          secret:
            secretName: "history-passwords"
      tolerations:
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 10
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 10
---
# Source: countinghouse/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "x-operator"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: operator
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: x
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: countinghouse
        app.kubernetes.io/version: 0.9.0
        helm.sh/chart: countinghouse-0.9.0
        team: records
    spec:
      serviceAccountName: "x-operator"
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      priorityClassName: "system-cluster-critical"
      nodeSelector:
        disk: ssd
      terminationGracePeriodSeconds: 20
      containers:
        - name: operator
          image: registry.example/countinghouse:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/operator]
          args:
            - --image=registry.example/countinghouse:v1
            - --namespaces=trading,system
            - --leader-elect
            - --workers=4
            - --metrics-listen=:8080
            - --health-listen=:8081
            - --log-level=info
            - --log-format=json
            - "--stop-grace=5s"
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: metrics, containerPort: 8080, protocol: TCP}
            - {name: health, containerPort: 8081, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 20
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 10
      tolerations:
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 10
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 10
---
# Source: countinghouse/templates/exchange.yaml
# A StatefulSet starts a pod only once its predecessor is known to be gone. Even if
# somebody forces it, the outbox's lock and the streams' epochs allow only one writer.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "x-exchange"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  replicas: 2
  serviceName: x-exchange-pods
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: exchange
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: countinghouse
        countinghouse.io/reads: "true"
        countinghouse.io/storage-access: "true"
        team: records
    spec:
      serviceAccountName: "x-exchange"
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 60
      # A sidecar stops after the exchange, which waits for its outbox to be delivered.
      initContainers:
        - name: subscriber
          restartPolicy: Always
          image: registry.example/countinghouse:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/countinghouse, subscriber]
          args:
            - --outbox=/data/outbox
            - --shards=/shards/shards.yaml
            - --cluster=demo
            - --metrics-listen=:7072
            - --preset=default
            - --log-level=info
            - --log-format=json
            - --tls-dir=/tls
          env:
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: sub-metrics, containerPort: 7072, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: sub-metrics}
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
      containers:
        - name: exchange
          image: registry.example/countinghouse:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/exchange]
          args:
            - --shards=/shards/shards.yaml
            - --cluster=demo
            - --outbox=/data/outbox
            - --listen=:7070
            - --readers-listen=:7073
            - --metrics-listen=:7071
            - --quota=4GiB
            - --preset=default
            - --subscriber=external
            - --storage-wait=2m
            - --close-wait=20s
            - --log-level=info
            - --log-format=json
            - --instruments=/instruments/instruments.yaml
            # Each exchange picks the address that is not its own.
            - --partner=x-exchange-0:7070,x-exchange-1:7070
            - --takeover-after=600ms
            - --exporter=x-history-checkpoints:7300
            - --init
            - --tls-dir=/tls
          env:
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
            - {name: readers, containerPort: 7073, protocol: TCP}
          # Until every node knows that the pod is terminating, the Service still sends clients here.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          # Recovery may take long, and must not be interrupted.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: instruments, mountPath: /instruments, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        # The operator writes it when the shards are formed, and changes it with their members.
        - name: shards
          configMap: {name: demo-shards, optional: true}
        - name: instruments
          configMap:
            name: x-exchange-instruments
        - name: tls
          secret:
            secretName: "demo-exchange-tls"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: exchange
                  app.kubernetes.io/instance: x
                  app.kubernetes.io/name: countinghouse
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: exchange
                  app.kubernetes.io/instance: x
                  app.kubernetes.io/name: countinghouse
              topologyKey: topology.kubernetes.io/zone
            weight: 100
  # The claims may have what is stored nowhere else, and stay when the chart is uninstalled.
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/component: exchange
          app.kubernetes.io/instance: x
          app.kubernetes.io/name: countinghouse
          team: records
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "fast"
        resources:
          requests: {storage: 10Gi}
---
# Source: countinghouse/templates/gateway.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "x-gateway"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  replicas: 2
  serviceName: x-gateway
  podManagementPolicy: Parallel
  # The claims may have what is stored nowhere else, and stay when the chart is uninstalled.
  volumeClaimTemplates:
    - metadata:
        name: fix-sessions
        labels:
          app.kubernetes.io/component: gateway
          app.kubernetes.io/instance: x
          app.kubernetes.io/name: countinghouse
          team: records
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: gateway
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: gateway
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: countinghouse
        countinghouse.io/storage-access: "true"
        team: records
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 35
      containers:
        - name: gateway
          image: registry.example/countinghouse:v1
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/gateway]
          args:
            - --exchange=x-exchange-0:7070,x-exchange-1:7070
            - --shards=/shards/shards.yaml
            - --lake-server=x-history-checkpoints:7300
            - --listen=:8443
            - --metrics-listen=:7400
            - --tls-dir=/tls
            - --host-tls-dir=/host-tls
            - --log-level=info
            - --log-format=json
            # A trader's certificate may not read records.
            - --shards-tls-dir=/shards-tls
            - --fix-listen=:9878
            - --fix-sessions=/fix-sessions
            - --keys=/keys/keys
            - --public-market-data
          env:
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
          ports:
            - {name: https, containerPort: 8443, protocol: TCP}
            - {name: metrics, containerPort: 7400, protocol: TCP}
            - {name: fix, containerPort: 9878, protocol: TCP}
          # Until every node and load balancer knows that the pod is terminating, new connections still arrive here.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          volumeMounts:
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: shards-tls, mountPath: /shards-tls, readOnly: true}
            - {name: host-tls, mountPath: /host-tls, readOnly: true}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: fix-sessions, mountPath: /fix-sessions}
      volumes:
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: demo-shards}
        - name: tls
          secret:
            secretName: "demo-trader-alice-tls"
        - name: shards-tls
          secret:
            secretName: demo-reader-tls
        - name: host-tls
          secret:
            secretName: "gateway-host"
        - name: keys
          secret:
            secretName: "gateway-keys"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: gateway
                  app.kubernetes.io/instance: x
                  app.kubernetes.io/name: countinghouse
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: gateway
                  app.kubernetes.io/instance: x
                  app.kubernetes.io/name: countinghouse
              topologyKey: topology.kubernetes.io/zone
            weight: 100
---
# Source: countinghouse/templates/shards.yaml
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata:
  name: "futures"
  namespace: "system"
  labels:
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    # Uninstalling the chart must not delete the records.
    helm.sh/resource-policy: keep
    # The operator learns from this which shards a rollback or an upgrade has left behind.
    countinghouse.io/applied-with: "futures"
    countinghouse.io/replicas-in-values: "3"
    countinghouse.io/inherit-labels: "team"
spec:
  cluster: demo
  imagePullSecrets:
  - name: registry
  instruments:
  - IF2501
  - __ACCOUNT__
  replicas: 3
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: "x-storage-nodes"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  namespaceSelector:
    matchNames:
      - trading
      - system
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: storage-node
  podTargetLabels: [countinghouse.io/shard]
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: 15s}
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: "x-exchange"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: exchange
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: exchange
      app.kubernetes.io/instance: "x"
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: 15s, relabelings: [{"action":"replace","replacement":"demo","targetLabel":"countinghouse_io_cluster"}]}
    - {port: sub-metrics, path: /metrics, interval: 15s, relabelings: [{"action":"replace","replacement":"demo","targetLabel":"countinghouse_io_cluster"}]}
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: "x-gateway"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: gateway
      app.kubernetes.io/instance: "x"
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: 15s, relabelings: [{"action":"replace","replacement":"demo","targetLabel":"countinghouse_io_cluster"}]}
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: "x-history"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: history
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: history
      app.kubernetes.io/instance: "x"
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: 15s, relabelings: [{"action":"replace","replacement":"demo","targetLabel":"countinghouse_io_cluster"}]}
    - {port: sql-metrics, path: /metrics, interval: 15s, relabelings: [{"action":"replace","replacement":"demo","targetLabel":"countinghouse_io_cluster"}]}
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: "x"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
spec:
  # No rule mixes the series of two clusters. The label countinghouse_io_cluster tells them apart within a namespace. The
  # label cluster names the Kubernetes cluster, where one Prometheus has several.
  #
  # A process that dies takes its series with it, and the alert for its silence takes over. Such an alert reads its own
  # series in ALERTS, so that it lasts as long as the rest of the cluster is there.
  groups:
    - name: countinghouse-storage
      rules:
        - alert: CountinghouseShardWithoutLeader
          expr: >-
            max by (cluster, namespace, countinghouse_io_cluster, countinghouse_io_shard)
            (countinghouse_raft_leader or up{countinghouse_io_shard!=""} == 0) == 0
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: Shard {{ $labels.countinghouse_io_shard }} has no leader, and takes no records.
            runbook: docs/repair/README.md#a-shard-has-no-leader
        # The operator also reports shards that have no running member.
        - alert: CountinghouseShardUnavailable
          expr: >-
            countinghouse_shard_condition{condition="Available"} == 0
            unless on (cluster, namespace, shard) countinghouse_shard_condition{condition="Hibernated"} == 1
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: Shard {{ $labels.shard }} in {{ $labels.namespace }} takes no records.
            runbook: docs/repair/README.md#a-shard-has-no-leader
        - alert: CountinghouseShardDegraded
          expr: >-
            max by (cluster, namespace, countinghouse_io_cluster, shard)
            (last_over_time(countinghouse_shard_condition{condition="Degraded"}[2m])) == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: A member of shard {{ $labels.shard }} in {{ $labels.namespace }} is missing or impaired.
            runbook: docs/repair/README.md#a-members-pod-or-node-is-gone
        # This one needs no operator.
        - alert: CountinghouseMemberSilent
          expr: up{countinghouse_io_shard!=""} == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} of shard {{ $labels.countinghouse_io_shard }} reports nothing.
            runbook: docs/repair/README.md#a-members-pod-or-node-is-gone
        - alert: CountinghouseShardStalled
          expr: countinghouse_shard_condition{condition="Stalled"} == 1
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: Shard {{ $labels.shard }} in {{ $labels.namespace }} waits for somebody to correct something.
            runbook: docs/repair/README.md#a-shard-is-stalled
        - alert: CountinghouseQuorumOnOneNode
          expr: countinghouse_shard_condition{condition="QuorumOnOneNode"} == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: One node holds a quorum of shard {{ $labels.shard }} in {{ $labels.namespace }}, which would stop with it.
            runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
        - alert: CountinghouseQuorumInOneZone
          expr: countinghouse_shard_condition{condition="QuorumInOneZone"} == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: One zone holds a quorum of shard {{ $labels.shard }} in {{ $labels.namespace }}, which would stop with it.
            runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
        # A namespace is silent if no operator reports it and the one that did is gone, or if a status is outdated.
        - alert: CountinghouseOperatorSilent
          expr: >-
            group by (cluster, namespace) (
            (group by (cluster, namespace, operator) (last_over_time(countinghouse_shard_condition{condition="Available"}[1d]))
            unless on (cluster, operator) countinghouse_operator_working
            unless on (cluster, namespace) countinghouse_shard_condition)
            or (last_over_time(ALERTS{alertname="CountinghouseOperatorSilent"}[1d])
            and on (cluster, namespace) (countinghouse_raft_leader or up{countinghouse_io_shard!=""})
            unless on (cluster, namespace) countinghouse_shard_condition)
            or countinghouse_shard_condition{condition="Outdated"})
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No operator manages the shards in {{ $labels.namespace }}, and their status is outdated.
            runbook: docs/repair/README.md#the-operator-is-silent
        - alert: CountinghouseMemberDamaged
          expr: >-
            (min_over_time(countinghouse_raft_damaged[5m]) == 1 and countinghouse_raft_damaged offset 5m == 1)
            or countinghouse_store_failed == 1 or countinghouse_wal_failed == 1
          labels: {severity: critical}
          annotations:
            summary: Member {{ $labels.pod }} has not repaired its damage in 5 minutes, or its disk has failed.
            runbook: docs/repair/README.md#a-member-is-damaged
        - alert: CountinghouseMemberInDoubt
          expr: countinghouse_replica_in_doubt == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} may lack entries that it has acknowledged, and its vote is restricted.
            runbook: docs/repair/README.md#a-member-is-in-doubt
        - alert: CountinghouseRepeatedRepairs
          expr: sum without (what) (increase(countinghouse_replica_repairs_total[1d])) > 3
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} repairs its files again and again, so its disk may be failing.
            runbook: docs/repair/README.md#a-member-is-damaged
        # Before the first pass, the time counts from the member's start.
        - alert: CountinghouseScrubOverdue
          expr: >-
            time() - (countinghouse_replica_scrub_completed_timestamp_seconds != 0
            or process_start_time_seconds and countinghouse_replica_scrub_completed_timestamp_seconds) > 2 * 86400
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} has not read all its files for two days, so damage may go unnoticed.
            runbook: docs/repair/README.md#a-member-is-damaged
        - alert: CountinghouseCorruptReads
          expr: increase(countinghouse_store_corrupt_reads_total[15m]) > 0
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} found corrupt data while serving a read.
            runbook: docs/repair/README.md#a-member-is-damaged
        - alert: CountinghouseIndexFails
          expr: >-
            countinghouse_store_index_building == 1
            or increase(countinghouse_store_index_write_failures_total[15m]) > 3
            or increase(countinghouse_store_index_rebuilds_total[1d]) > 2
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} cannot keep its index up to date, and may refuse lookups.
            runbook: docs/repair/README.md#the-index-fails
        # A member refuses records below its reserve, by default 256 MiB.
        - alert: CountinghouseDiskFillsUp
          expr: >-
            countinghouse_raft_disk_free_bytes
            and predict_linear(countinghouse_raft_disk_free_bytes[1h], 4 * 3600) < 256 * 2^20
            and deriv(countinghouse_raft_disk_free_bytes[1h]) < 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The disk of {{ $labels.pod }} has {{ $value | humanize1024 }}B left, and will be full within four hours.
            runbook: docs/repair/README.md#a-members-disk-is-full
        - alert: CountinghouseDiskFull
          expr: countinghouse_raft_disk_full == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: Member {{ $labels.pod }} refuses appends, since its volume is nearly full.
            runbook: docs/repair/README.md#a-members-disk-is-full
        - alert: CountinghouseMemberLags
          expr: max by (cluster, namespace, countinghouse_io_cluster, countinghouse_io_shard, member) (countinghouse_raft_member_lag_entries) > 10000
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.member }} of shard {{ $labels.countinghouse_io_shard }} lacks {{ $value | humanize }} log entries.
            runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
        - alert: CountinghouseSlowDisk
          expr: increase(countinghouse_replica_slow_disk_writes_total[10m]) > 3
          labels: {severity: warning}
          annotations:
            summary: The disk of {{ $labels.pod }} is so slow that it causes needless elections.
            runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
        - alert: CountinghouseMemberRestartsRaft
          expr: increase(countinghouse_replica_raft_restarts_total[1h]) > 2
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} restarts its Raft instance again and again.
            runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
        - alert: CountinghouseCallsRefused
          expr: >-
            increase(countinghouse_node_connections_refused_total[10m]) > 0
            or increase(countinghouse_node_append_streams_refused_total[10m]) > 0
          labels: {severity: warning}
          annotations:
            summary: Member {{ $labels.pod }} refuses connections or streams, since there are too many.
            runbook: docs/repair/README.md#a-member-is-slow-or-refuses-calls
    - name: countinghouse-exchange
      rules:
        # Beside a partner that runs, a deleted pod counts for a day. If the partner misses it, CountinghouseNoStandby goes on.
        - alert: CountinghouseExchangeSilent
          expr: >-
            group by (cluster, namespace, countinghouse_io_cluster, pod) (
            last_over_time(countinghouse_exchange_started[1d])
            or up{container="exchange", countinghouse_io_cluster!=""}
            or (last_over_time(ALERTS{alertname="CountinghouseExchangeSilent"}[1d])
            and on (cluster, namespace, countinghouse_io_cluster) (up or countinghouse_shard_condition)
            unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_exchange_started))
            unless on (cluster, namespace, pod) countinghouse_exchange_started
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: The exchange {{ $labels.pod }} reports nothing any more.
            runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
        - alert: CountinghouseExchangeNotStarted
          expr: countinghouse_exchange_started == 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: The exchange {{ $labels.pod }} has not finished its recovery.
            runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
        - alert: CountinghouseDeliveryLags
          expr: countinghouse_subscriber_lag_age_seconds > 10
          for: 30s
          labels: {severity: warning}
          annotations:
            summary: Records for shard {{ $labels.shard }} have waited {{ $value | humanizeDuration }}.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        # Trims keep a healthy journal below three quarters of its limit, so only a shard that lags can fill it.
        - alert: CountinghouseJournalFillsUp
          expr: >-
            clamp_min(countinghouse_journal_limit_bytes - countinghouse_journal_bytes, 0)
            / clamp_min(deriv(countinghouse_journal_bytes[5m]), 1e-9) < 4 * 3600
            and on (cluster, namespace, countinghouse_io_cluster) countinghouse_subscriber_lag_age_seconds > 30
          labels: {severity: critical}
          annotations:
            summary: A shard lags, and the journal of {{ $labels.pod }} will be full in {{ $value | humanizeDuration }}.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        - alert: CountinghouseNoJournal
          expr: countinghouse_journal_open == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The exchange {{ $labels.pod }} has no open journal, and depends on every shard.
            runbook: docs/repair/README.md#there-is-no-journal
        - alert: CountinghouseOutboxFillsUp
          expr: >-
            countinghouse_exchange_outbox_free_records * 128
            / (countinghouse_exchange_outbox_free_records * 128 + countinghouse_exchange_outbox_used_bytes) < 0.25
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: The outbox of {{ $labels.pod }} is three quarters full; orders are refused when it is full.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        - alert: CountinghouseOrdersRefused
          expr: increase(countinghouse_exchange_backlog_refused_total[5m]) > 0
          labels: {severity: critical}
          annotations:
            summary: The exchange {{ $labels.pod }} refuses requests, since its outbox or the journal has no room.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        - alert: CountinghouseRecordsDropped
          expr: countinghouse_exchange_dropped_records_total > 0
          labels: {severity: critical}
          annotations:
            summary: The exchange {{ $labels.pod }} has dropped records; it can not be restarted or rebuilt.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        - alert: CountinghouseNoStandby
          expr: countinghouse_pair_standby_ready < countinghouse_pair_active
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: No standby would take over from {{ $labels.pod }}.
            runbook: docs/repair/README.md#the-standby-is-missing-or-stale
        - alert: CountinghouseExchangesOnOneNode
          expr: >-
            group by (cluster, namespace, pair)
            (label_replace(countinghouse_operator_exchange_shares_node == 1, "pair", "$1", "exchange", "(.*)-[0-9]+"))
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The exchange {{ $labels.pair }} in {{ $labels.namespace }} runs on the same node as its standby.
            runbook: docs/repair/README.md#one-node-or-zone-holds-a-quorum
        - alert: CountinghouseReplicaBehind
          expr: max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_lag_seconds) > 30
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: The replica in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} is {{ $value | humanizeDuration }} behind the other site.
            runbook: docs/repair/README.md#the-replica-is-behind
        - alert: CountinghouseOtherSiteSilent
          expr: min by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_silence_seconds) > 60
          labels: {severity: warning}
          annotations:
            summary: The exchanges in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} do not reach the other site.
            runbook: docs/repair/README.md#the-replica-is-behind
        - alert: CountinghouseBothSitesTrade
          expr: max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_site_both_trade) == 1
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: The venue in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} trades at the other site too.
            runbook: docs/repair/README.md#the-old-site-returns
        - alert: CountinghouseTakeoverWaits
          expr: countinghouse_pair_missing_records > 0
          for: 15s
          labels: {severity: critical}
          annotations:
            summary: The standby {{ $labels.pod }} does not take over, since that would lose {{ $value | humanize }} records.
            runbook: docs/repair/README.md#the-standby-does-not-take-over
        - alert: CountinghouseStandbyStale
          expr: countinghouse_standby_silence_seconds > 60
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: The standby {{ $labels.pod }} does not hear from storage, and cannot take over.
            runbook: docs/repair/README.md#the-standby-is-missing-or-stale
        - alert: CountinghouseCheckpointOld
          expr: countinghouse_exchange_unsaved_records > 10e6
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The next start of {{ $labels.pod }} would replay {{ $value | humanize }} records.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
        - alert: CountinghouseCheckpointFalse
          expr: countinghouse_exchange_checkpoint_mismatches_total > 0
          labels: {severity: critical}
          annotations:
            summary: Books or accounts of {{ $labels.pod }} are not what its records say.
            runbook: docs/repair/README.md#the-state-differs-from-the-records
        - alert: CountinghouseClockWrong
          expr: abs(countinghouse_exchange_clock_offset_seconds) > 5 or countinghouse_writer_clock_jump_seconds > 0
          labels: {severity: critical}
          annotations:
            summary: The time of {{ $labels.pod }} may be wrong, because its machine's clock has jumped.
            runbook: docs/repair/README.md#the-clock-is-wrong
        - alert: CountinghouseDeliveryStopped
          expr: countinghouse_subscriber_state{state=~"stopped|fenced|diverged|missing|failed"} == 1
          labels: {severity: critical}
          annotations:
            summary: Delivery to shard {{ $labels.shard }} has stopped for good ({{ $labels.state }}).
            runbook: docs/repair/README.md#delivery-to-a-shard-has-stopped
        - alert: CountinghouseShardForeign
          expr: countinghouse_subscriber_state{state="foreign"} == 1
          labels: {severity: critical}
          annotations:
            summary: Shard {{ $labels.shard }} belongs to another history, and gets no records.
            runbook: docs/repair/README.md#a-volume-is-foreign
        - alert: CountinghouseInstrumentsIgnored
          expr: countinghouse_shards_ignored_instruments > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} instruments are not where the shard map of {{ $labels.pod }} says; correct the map before it restarts."
            runbook: docs/repair/README.md#the-shard-map-misplaces-instruments
        - alert: CountinghouseTermsFaulty
          expr: countinghouse_exchange_instrument_file_faulty > 0 or countinghouse_writer_faulty_instruments > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.pod }} cannot use its instruments as they are given; its log says why."
            runbook: docs/repair/README.md#the-instrument-file-has-a-fault
        - alert: CountinghouseDayNotSettled
          expr: countinghouse_exchange_settlement_missed > 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.pod }} has begun a trading day although an earlier one is not settled."
            runbook: docs/repair/README.md#the-day-is-not-settled
    - name: countinghouse-writer
      rules:
        - alert: CountinghouseWriterDown
          expr: >-
            group by (cluster, namespace, countinghouse_io_cluster, pod) (
            last_over_time(countinghouse_writer_ready[1d])
            or up{container="writer", countinghouse_io_cluster!=""}
            or (last_over_time(ALERTS{alertname="CountinghouseWriterDown"}[1d])
            and on (cluster, namespace, countinghouse_io_cluster) (up or countinghouse_shard_condition)
            unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_writer_ready))
            unless on (cluster, namespace, pod) countinghouse_writer_ready == 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: The writer {{ $labels.pod }} takes no transactions.
            runbook: docs/repair/README.md#the-exchange-or-writer-does-not-start
        - alert: CountinghouseWriterRefuses
          expr: increase(countinghouse_writer_refused_total[5m]) > 0
          labels: {severity: critical}
          annotations:
            summary: The writer {{ $labels.pod }} refuses transactions, since its backlog or the journal has no room.
            runbook: docs/repair/README.md#records-pile-up-or-orders-are-refused
    - name: countinghouse-history
      rules:
        - alert: CountinghouseExporterSilent
          expr: >-
            group by (cluster, namespace, countinghouse_io_cluster) (
            last_over_time(countinghouse_exchange_published_records[3m])
            or last_over_time(countinghouse_writer_published_records[3m])
            or last_over_time(countinghouse_site_replica[3m]))
            unless on (cluster, namespace, countinghouse_io_cluster) countinghouse_exporter_exported_global_seq
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No exporter runs in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}, so new records have no backup.
            runbook: docs/repair/README.md#the-exporter-is-silent
        # Between the starts of an exporter that crashes, its last value counts.
        - alert: CountinghouseHistoryLags
          expr: >-
            (max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_exporter_exported_global_seq)
            or max by (cluster, namespace, countinghouse_io_cluster) (last_over_time(countinghouse_exporter_exported_global_seq[1h])))
            < max by (cluster, namespace, countinghouse_io_cluster) (
            countinghouse_exchange_published_records offset 5m
            or countinghouse_writer_published_records offset 5m
            or countinghouse_exporter_stored_global_seq offset 5m)
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: The lake in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} lacks records that are more than five minutes old.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghouseExportsFail
          expr: increase(countinghouse_exporter_failures_total[10m]) > 3
          labels: {severity: warning}
          annotations:
            summary: The exporter {{ $labels.pod }} fails again and again.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghousePresentFails
          expr: increase(countinghouse_exporter_present_failures_total[10m]) > 3
          labels: {severity: warning}
          annotations:
            summary: The exporter {{ $labels.pod }} fails to write checkpoints of the present.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghouseLakeFillsUp
          expr: countinghouse_exporter_disk_free_bytes and predict_linear(countinghouse_exporter_disk_free_bytes[1h], 4 * 3600) <= 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The lake of {{ $labels.pod }} has {{ $value | humanize1024 }}B left, and its disk will be full within four hours.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghouseLakeLacksRoom
          expr: countinghouse_exporter_upkeep_waits_for_room == 1
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: The lake of {{ $labels.pod }} has too little room to merge files or finish rows.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghouseLakeDamaged
          expr: countinghouse_exporter_damaged_files > 0
          labels: {severity: critical}
          annotations:
            summary: The lake in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} has {{ $value }} files that are missing or damaged.
            runbook: docs/repair/README.md#the-lake-is-damaged
        - alert: CountinghouseRecordsStay
          expr: time() - max by (cluster, namespace, countinghouse_io_cluster) (countinghouse_exporter_last_trim_timestamp_seconds) > 7200
          labels: {severity: warning}
          annotations:
            summary: Old records in {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} have not been trimmed from the shards for {{ $value | humanizeDuration }}, and the disks fill up.
            runbook: docs/repair/README.md#the-export-lags-or-fails
        - alert: CountinghouseRecordMissing
          expr: countinghouse_exporter_missing_seconds > 300
          labels: {severity: critical}
          annotations:
            summary: A record has been missing in the shards for {{ $value | humanizeDuration }}, though later ones are there.
            runbook: docs/repair/README.md#the-export-lags-or-fails
    - name: countinghouse-feed
      rules:
        # Here countinghouse_io_cluster is the view, and name is one of its clusters.
        - alert: CountinghouseClusterAbsent
          expr: min by (cluster, namespace, countinghouse_io_cluster, name) (countinghouse_feed_cluster_up) == 0
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: The feed of {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }} goes on without cluster {{ $labels.name }}.
            runbook: docs/repair/README.md#the-common-feed-lacks-a-cluster
        - alert: CountinghouseFeedSilent
          expr: >-
            group by (cluster, namespace, countinghouse_io_cluster) (
            last_over_time(countinghouse_feed_cluster_up[1d])
            or up{container="feed", countinghouse_io_cluster!=""}
            or (last_over_time(ALERTS{alertname="CountinghouseFeedSilent"}[1d])
            and on (cluster, namespace) (countinghouse_writer_ready or countinghouse_exchange_started)))
            unless on (cluster, namespace, countinghouse_io_cluster) (countinghouse_feed_cluster_up or up{container="feed"} == 1)
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No feed runs for {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}.
            runbook: docs/repair/README.md#the-common-feed-lacks-a-cluster
    - name: countinghouse-sql
      rules:
        - alert: CountinghouseQueriesFail
          expr: countinghouse_sql_failing == 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: The SQL server {{ $labels.pod }} cannot read a cluster or a lake.
            runbook: docs/repair/README.md#sql-is-down-or-fails
        - alert: CountinghouseQueriesUnserved
          expr: >-
            group by (cluster, namespace, countinghouse_io_cluster) (
            last_over_time(countinghouse_sql_files_bytes[1d])
            or up{container="sql"}
            or (last_over_time(ALERTS{alertname="CountinghouseQueriesUnserved"}[1d])
            and on (cluster, namespace) (countinghouse_writer_ready or countinghouse_exchange_started)))
            unless on (cluster, namespace, countinghouse_io_cluster) (countinghouse_sql_files_bytes or up{container="sql"} == 1)
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No SQL server runs for {{ $labels.namespace }}/{{ $labels.countinghouse_io_cluster }}.
            runbook: docs/repair/README.md#sql-is-down-or-fails
    - name: countinghouse-certificates
      rules:
        # The operator and cert-manager renew a certificate when a third of its lifetime is left, which may be less than a week.
        - alert: CountinghouseCertificateExpires
          expr: >-
            countinghouse_tls_certificate_expiry_timestamp_seconds < time() + 7 * 86400
            unless countinghouse_tls_certificate_expiry_timestamp_seconds > time() + countinghouse_tls_certificate_lifetime_seconds / 5
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: A certificate of {{ $labels.pod }} is valid only until {{ $value | humanizeTimestamp }}.
            runbook: docs/repair/README.md#a-certificate-expires
        # The operator replaces an authority while it still outlasts a new certificate.
        - alert: CountinghouseAuthorityExpires
          expr: >-
            countinghouse_tls_authority_expiry_timestamp_seconds < time() + 30 * 86400
            unless countinghouse_tls_authority_expiry_timestamp_seconds > time() + countinghouse_tls_certificate_lifetime_seconds / 2
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: The authorities that {{ $labels.pod }} trusts are valid only until {{ $value | humanizeTimestamp }}.
            runbook: docs/repair/README.md#a-certificate-expires
        - alert: CountinghouseCertificateUnusable
          expr: countinghouse_tls_files_unusable == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The certificate files of {{ $labels.pod }} cannot be used; its log says why.
            runbook: docs/repair/README.md#a-certificate-expires
    - name: countinghouse-operator
      rules:
        - alert: CountinghouseExchangeUnreachable
          expr: countinghouse_operator_exchange_unreachable == 1
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: The operator cannot ask the exchange {{ $labels.exchange }} in {{ $labels.namespace }} whether it may stop, so drains and rollouts wait.
            runbook: docs/repair/README.md#a-drain-or-rollout-waits
        - alert: CountinghouseClusterLeftBehind
          expr: countinghouse_operator_cluster_left_behind == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Cluster {{ $labels.countinghouse_io_cluster }} in {{ $labels.namespace }} has lost its writer, its exporter or its place in a view.
            runbook: docs/repair/README.md#a-cluster-is-left-behind
        - alert: CountinghouseOperatorFails
          expr: increase(controller_runtime_reconcile_errors_total{controller=~"instrumentshard|view|roster"}[15m]) > 10
          labels: {severity: warning}
          annotations:
            summary: The operator can not bring shards or views to what their specs say.
            runbook: docs/repair/README.md#the-operator-is-silent
---
# Source: countinghouse/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "x-operator"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: operator
      app.kubernetes.io/instance: "x"
  endpoints:
    # Keep the metrics' namespace label: it is the shard's namespace, not the operator's.
    - {port: metrics, path: /metrics, honorLabels: true, interval: 30s}
---
# Source: countinghouse/templates/tests/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: x-test-60dfeb
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
    team: records
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  imagePullSecrets:
    - name: registry
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: probe
      image: registry.example/countinghouse:v1
      imagePullPolicy: IfNotPresent
      resources:
        limits:
          memory: 64Mi
        requests:
          cpu: 10m
          memory: 32Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      command: [/countinghouse, probe, --timeout=2m]
      args:
        - http://x-operator-metrics:8080/metrics
        - http://x-exchange:7071/readyz
        - http://x-history-pods:7201/readyz?service=clusters
