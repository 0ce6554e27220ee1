package lakehead

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// ScrubName is the file of a lake in which the exporter keeps a Scrub. If it is lost, the scrub begins anew.
const ScrubName = "scrub.json"

// Scrub is how far the exporter has read a lake, and what it has found.
type Scrub struct {
	// Next is where an unfinished pass goes on.
	Next Place `json:"next,omitzero"`
	// Damaged has the data files that are not mended yet.
	Damaged []Place `json:"damaged,omitempty"`
	// Problem names a damaged file of any kind.
	Problem string `json:"problem,omitempty"`
}

// Place stands for the data files of a table that begin with a global sequence number.
type Place struct {
	Table string `json:"table"`
	First uint64 `json:"first"`
}

// ParseScrub returns the zero value for a damaged text.
func ParseScrub(text []byte) (s Scrub) {
	if !IsSealed(text) || json.Unmarshal(text, &s) != nil {
		return Scrub{}
	}
	return s
}

// ReadScrub returns the Scrub of the lake in a directory.
func ReadScrub(dir string) Scrub {
	text, _ := os.ReadFile(filepath.Join(dir, ScrubName)) // a lake has none until there is something to say
	return ParseScrub(text)
}

// IsSealed reports whether a text has a checksum, and fits it.
func IsSealed(text []byte) bool { return HasSeal(text) && CheckSeal(text) == nil }
