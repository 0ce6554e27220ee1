// Package slots bounds the concurrent searches of each shard.
package slots

import (
	"sync"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

// SearchesMax bounds the instruments of one shard that the users of a Set search concurrently.
const SearchesMax = 4

// Set has the slots of all shards. A search keeps its slot while its shard is down, so each shard has slots of its own. It
// is safe for concurrent use.
type Set struct {
	Storage *client.Client
	byShard sync.Map // a semaphore for each shard name
}

// Take waits for a slot of the instrument's shard.
func (s *Set) Take(instrument string) (release func()) {
	name := ""
	if shard := s.Storage.ShardOf(instrument); shard != nil {
		name = shard.Name
	}
	stored, _ := s.byShard.LoadOrStore(name, make(chan struct{}, SearchesMax))
	slots := stored.(chan struct{})
	slots <- struct{}{}
	return func() { <-slots }
}
