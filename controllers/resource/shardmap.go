package resource

import (
	"bytes"
	"compress/gzip"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationShardMap is on pods that mount a shard map, and changes with the map.
const AnnotationShardMap = "countinghouse.io/shard-map"

// AnnotationHolders on the ConfigMap lists the map's shards that have records, separated by commas.
const AnnotationHolders = "countinghouse.io/with-records"

// ShardMapKey is the key of the shard map in its ConfigMap, and so the name of the file.
const ShardMapKey = "shards.yaml"

// ShardMap returns the name of the ConfigMap with the shard map of a cluster.
func ShardMap(cluster string) string { return cluster + "-shards" }

// ShardMapObject returns the ConfigMap with the shard map of a cluster. A map that would not fit is compressed.
func ShardMapObject(namespace, cluster, text string) *corev1.ConfigMap {
	m := &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Name: ShardMap(cluster), Namespace: namespace, Labels: map[string]string{
			LabelName: nameValue, LabelManagedBy: managedByValue, LabelCluster: cluster,
		}},
		Data: map[string]string{ShardMapKey: text},
	}
	if len(text) > corev1.MaxSecretSize { // the limit of ConfigMaps too
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write([]byte(text)) // a Buffer cannot fail
		_ = w.Close()
		m.Data, m.BinaryData = nil, map[string][]byte{ShardMapKey: packed.Bytes()}
	}
	return m
}
