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
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system-x-operator
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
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
kind: ClusterRole
metadata:
  name: system-x-operator-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: countinghouse-0.9.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
  annotations:
    # The CustomResourceDefinition outlives the operator, and kubectl get all needs this role for as long.
    helm.sh/resource-policy: keep
rules:
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards
    - instrumentshards/status
    - instrumentshards/scale
    verbs:
    - get
    - list
    - watch
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system-x-operator-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: countinghouse-0.9.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
  annotations:
    # The CustomResourceDefinition outlives the operator, and kubectl get all needs this role for as long.
    helm.sh/resource-policy: keep
rules:
  - apiGroups:
    - countinghouse.io
    resources:
    - instrumentshards
    - instrumentshards/scale
    verbs:
    - create
    - update
    - patch
    - delete
    - deletecollection
---
# Source: countinghouse/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: system-x-operator
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: system-x-operator}
subjects:
  - {kind: ServiceAccount, name: "x-operator", namespace: "system"}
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
  name: "x-operator-leases"
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: x-operator-leases}
subjects:
  - {kind: ServiceAccount, name: "x-operator", namespace: "system"}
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
spec:
  selector:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
  ports:
    - {name: metrics, port: 8080, targetPort: metrics, protocol: TCP}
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
spec:
  replicas: 1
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
    spec:
      serviceAccountName: "x-operator"
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 20
      containers:
        - name: operator
          image: countinghouse:0.9.0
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
            - --image=countinghouse:0.9.0
            - --leader-elect
            - --workers=4
            - --metrics-listen=:8080
            - --health-listen=:8081
            - --log-level=info
            - --log-format=json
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
# Source: countinghouse/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: system-x-operator-records
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
  annotations:
    # Shards outlive the operator, and need the policy most when it is gone.
    helm.sh/resource-policy: keep
spec:
  matchConstraints:
    resourceRules:
    - apiGroups:
      - countinghouse.io
      apiVersions:
      - v1
      operations:
      - DELETE
      resources:
      - instrumentshards
  paramKind:
    apiVersion: v1
    kind: Service
  validations:
  - expression: '!oldObject.?status.?holdsRecords.orValue(false) || has(oldObject.metadata.deletionTimestamp)
      || has(params.metadata.deletionTimestamp) || params.metadata.labels[?''countinghouse.io/cluster''].orValue(oldObject.spec.cluster)
      != oldObject.spec.cluster || oldObject.metadata.?annotations[?''countinghouse.io/allow-deletion''].orValue('''')
      == ''true'' || namespaceObject.status.phase == ''Terminating'''
    message: 'the shard holds records that the exchange or writer in this namespace
      needs: move them with kubectl countinghouse drain, or uninstall that first; to
      delete the shard and create it again, annotate it with countinghouse.io/allow-deletion=true'
    reason: Forbidden
---
# Source: countinghouse/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: system-x-operator-retention
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
  annotations:
    # Shards outlive the operator, and need the policy most when it is gone.
    helm.sh/resource-policy: keep
spec:
  matchConstraints:
    resourceRules:
    - apiGroups:
      - countinghouse.io
      apiVersions:
      - v1
      operations:
      - DELETE
      resources:
      - instrumentshards
  validations:
  - expression: '!oldObject.?status.?ownsClaims.orValue(false) || oldObject.spec.storage.retention.whenDeleted
      == ''Delete'' || request.options.?propagationPolicy.orValue('''') == ''Orphan''
      || namespaceObject.status.phase == ''Terminating'''
    message: 'spec.storage.retention.whenDeleted is Retain, but the operator has not
      released the volume claims yet, so they would be deleted too: try again, or, if
      no operator runs, use --cascade=orphan, which keeps claims and pods'
    reason: Forbidden
---
# Source: countinghouse/templates/hold.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: countinghouse-0.9.0
  name: system-x-operator-hold
spec:
  matchConstraints:
    objectSelector:
      matchLabels:
        countinghouse.io/unsafe-to-stop: "true"
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - DELETE
      resources:
      - pods
  validations:
  - expression: request.userInfo.username != 'system:serviceaccount:kube-system:statefulset-controller'
      || oldObject.status.phase != 'Running'
    message: the rollout waits, because this pod is unsafe to stop
    messageExpression: '''the rollout waits, because this pod is unsafe to stop: ''
      + oldObject.metadata.annotations[''countinghouse.io/unsafe-to-stop'']'
    reason: Forbidden
---
# Source: countinghouse/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: system-x-operator-records
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
  annotations:
    # Shards outlive the operator, and need the policy most when it is gone.
    helm.sh/resource-policy: keep
spec:
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchExpressions:
      - key: app.kubernetes.io/component
        operator: In
        values:
        - exchange
        - writer
      matchLabels:
        app.kubernetes.io/name: countinghouse
  policyName: system-x-operator-records
  validationActions:
  - Deny
---
# Source: countinghouse/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: system-x-operator-retention
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
  annotations:
    # Shards outlive the operator, and need the policy most when it is gone.
    helm.sh/resource-policy: keep
spec:
  policyName: system-x-operator-retention
  validationActions:
  - Deny
---
# Source: countinghouse/templates/hold.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: countinghouse-0.9.0
  name: system-x-operator-hold
spec:
  policyName: system-x-operator-hold
  validationActions:
  - Deny
---
# Source: countinghouse/templates/tests/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: x-test-0438d0
  namespace: "system"
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: "x"
    helm.sh/chart: countinghouse-0.9.0
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "0.9.0"
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: probe
      image: countinghouse:0.9.0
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
