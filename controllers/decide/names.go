package decide

import (
	"slices"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Streams returns the instruments of a spec as shards, statuses and shard maps know them: long names as their symbols,
// and each once. The caller must not change the list.
func Streams(s *v1.InstrumentShard) []string {
	streams := placement.Streams(s.Spec.Instruments)
	if slices.Equal(streams, s.Spec.Instruments) {
		return streams
	}
	slices.Sort(streams)
	return slices.Compact(streams)
}

// withStreams returns a shard whose spec has Streams in place of its instruments. It shares all else with s.
func withStreams(s *v1.InstrumentShard) *v1.InstrumentShard {
	streams := Streams(s)
	if slices.Equal(streams, s.Spec.Instruments) {
		return s
	}
	copied := *s
	copied.Spec.Instruments = streams
	return &copied
}

// Names returns the long names in the specs.
func (l *Layout) Names() placement.Names {
	lists := [][]string{l.self.Spec.Instruments}
	for _, other := range l.others {
		lists = append(lists, other.Spec.Instruments)
	}
	return placement.NamesIn(lists...)
}
