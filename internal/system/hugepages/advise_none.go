//go:build !linux || race

package hugepages

// advise does nothing. The race detector would fill shadow memory for the whole range.
func advise(int) {}
