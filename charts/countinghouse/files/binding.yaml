apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: countinghouse-retention
  labels:
    app.kubernetes.io/name: countinghouse
spec:
  policyName: countinghouse-retention
  validationActions: [Deny]
