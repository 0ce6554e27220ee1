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
      matchLabels: {app.kubernetes.io/name: countinghouse, app.kubernetes.io/component: exchange}
    parameterNotFoundAction: Allow
