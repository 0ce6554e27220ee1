# An exchange needs every shard that has records, also those of delisted contracts. The parameters are the Services of
# the exchanges and writers in the shard's namespace, so the policy ends with their release, whether or not an operator runs.
# The API server always watches Services. A watch that it starts for a policy is not restarted after a reinstall.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: countinghouse-records
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  paramKind: {apiVersion: v1, kind: Service}
  matchConstraints:
    resourceRules:
      - {apiGroups: [countinghouse.io], apiVersions: [v1], resources: [instrumentshards], operations: [DELETE]}
  validations:
    - expression: >-
        !oldObject.?status.?holdsRecords.orValue(false) ||
        has(oldObject.metadata.deletionTimestamp) ||
        has(params.metadata.deletionTimestamp) ||
        params.metadata.labels[?'countinghouse.io/cluster'].orValue(oldObject.spec.cluster) != oldObject.spec.cluster ||
        oldObject.metadata.?annotations[?'countinghouse.io/allow-deletion'].orValue('') == 'true' ||
        namespaceObject.status.phase == 'Terminating'
      reason: Forbidden
      message: >-
        the shard holds records that the exchange or writer in this namespace needs: move them with kubectl countinghouse drain,
        or uninstall that first; to delete the shard and create it again, annotate it with
        countinghouse.io/allow-deletion=true
