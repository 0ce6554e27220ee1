apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: countinghouse-records
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  policyName: countinghouse-records
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: {app.kubernetes.io/name: countinghouse}
      matchExpressions:
        - {key: app.kubernetes.io/component, operator: In, values: [exchange, writer]}
    parameterNotFoundAction: Allow
