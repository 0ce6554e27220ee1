package resource

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Keys of the ConfigMap that says which operator manages the shards of its namespace.
const (
	managerOperator = "operator" // its lease, as namespace/name
	managerRenewed  = "renewed"
)

// ManagerObject returns the ConfigMap that says which operator manages the shards of a
// namespace.
func ManagerObject(namespace, operator string, renewed time.Time) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "countinghouse-operator", Namespace: namespace, Labels: map[string]string{
			LabelName: nameValue, LabelManagedBy: managedByValue,
		}},
		Data: map[string]string{managerOperator: operator, managerRenewed: renewed.UTC().Format(time.RFC3339)},
	}
}

// NamespaceManager parses a ManagerObject.
func NamespaceManager(m *corev1.ConfigMap) (operator string, renewed time.Time) {
	renewed, _ = time.Parse(time.RFC3339, m.Data[managerRenewed]) // an invalid time counts as expired
	return m.Data[managerOperator], renewed
}
