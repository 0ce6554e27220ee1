package node

import (
	"math"
	"strconv"
	"strings"
)

// stagger lowers a size by up to a quarter, so that the members of a shard, which get the same records, do their upkeep at
// different times. Their ids end with numbers that are close together, and the golden ratio spreads those evenly.
func stagger(bytes int64, id string) int64 {
	number, _ := strconv.ParseUint(id[len(strings.TrimRight(id, "0123456789")):], 10, 32)
	_, share := math.Modf(float64(number) * math.Phi)
	return bytes - int64(float64(max(bytes, 0))*share/4)
}
