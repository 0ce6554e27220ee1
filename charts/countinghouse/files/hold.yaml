# A StatefulSet's rollout ignores disruption budgets. This policy makes it wait while the operator says that stopping an
# exchange or writer would lose records or interrupt trading. A person can still delete the pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: countinghouse-hold
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  matchConstraints:
    objectSelector:
      matchLabels: {countinghouse.io/unsafe-to-stop: "true"}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
  validations:
    # The controller also deletes a failed pod, to replace it.
    - expression: >-
        request.userInfo.username != 'system:serviceaccount:kube-system:statefulset-controller' ||
        oldObject.status.phase != 'Running'
      reason: Forbidden
      message: the rollout waits, because this pod is unsafe to stop
      messageExpression: >-
        'the rollout waits, because this pod is unsafe to stop: ' +
        oldObject.metadata.annotations['countinghouse.io/unsafe-to-stop']
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: countinghouse-hold
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  policyName: countinghouse-hold
  validationActions: [Deny]
