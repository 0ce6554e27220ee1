# Kubernetes adds these rules to its roles view, edit and admin. Without the first, kubectl get all fails for their users.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: countinghouse-view
  labels:
    app.kubernetes.io/name: countinghouse
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [countinghouse.io]
    resources: [instrumentshards, instrumentshards/status, instrumentshards/scale]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: countinghouse-edit
  labels:
    app.kubernetes.io/name: countinghouse
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [countinghouse.io]
    resources: [instrumentshards, instrumentshards/scale]
    verbs: [create, update, patch, delete, deletecollection]
