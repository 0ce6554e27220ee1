# Kubernetes deletes the claims that a shard owns, whatever its spec says. After a change to Retain, the shard must
# therefore stay until the operator has released them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: countinghouse-retention
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [countinghouse.io], apiVersions: [v1], resources: [instrumentshards], operations: [DELETE]}
  validations:
    # Deleting the namespace deletes the claims anyway, and maybe the operator, so it does not wait.
    - expression: >-
        !oldObject.?status.?ownsClaims.orValue(false) ||
        oldObject.spec.storage.retention.whenDeleted == 'Delete' ||
        request.options.?propagationPolicy.orValue('') == 'Orphan' ||
        namespaceObject.status.phase == 'Terminating'
      reason: Forbidden
      message: >-
        spec.storage.retention.whenDeleted is Retain, but the operator has not released the volume claims yet, so they
        would be deleted too: try again, or, if no operator runs, use --cascade=orphan, which keeps claims and pods
