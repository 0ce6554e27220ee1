package decide

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
)

// PublishedMap returns the shard map in a ConfigMap.
func PublishedMap(c *corev1.ConfigMap) (*storage.Map, error) {
	return storage.ParseMap(append([]byte(c.Data[resource.ShardMapKey]), c.BinaryData[resource.ShardMapKey]...))
}

// MissingShards returns the shards of the published map that had records and were deleted, with the streams that no other
// shard has taken. They stay in the map until they are formed again: an exchange can start while a shard is down, but
// not while a stream has no shard.
func MissingShards(published *corev1.ConfigMap, shards []v1.InstrumentShard) (missing []storage.Shard) {
	gone := sets.New(strings.Split(published.Annotations[resource.AnnotationHolders], ",")...).Delete("")
	taken := sets.New[string]()
	for i := range shards {
		if s := &shards[i]; s.Spec.Cluster == published.Labels[resource.LabelCluster] && s.Status.Bootstrapped {
			gone.Delete(s.Name)
			taken.Insert(s.Status.Instruments...)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	old, err := PublishedMap(published)
	if err != nil {
		return nil // somebody has edited it, and it is about to be replaced
	}
	for _, s := range old.Shards {
		if left := slices.DeleteFunc(s.Instruments, taken.Has); gone.Has(s.Name) && len(left) > 0 {
			missing = append(missing, storage.Shard{Name: s.Name, Instruments: left, Members: s.Members})
		}
	}
	return missing
}

// MissingWarning says what to do about a shard that MissingShards has returned.
func MissingWarning(s storage.Shard) string {
	return fmt.Sprintf("shard %s was deleted with the records of %d streams, such as %s, and counts as down: create it again, "+
		"on its volumes or with spec.restore, and drain it before you delete it", s.Name, len(s.Instruments), s.Instruments[0])
}
