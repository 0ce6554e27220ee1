// Package reads measures reads from a store: lookups by order or trade id, ranges, whole streams, and tailing. It
// compares the store with pebble, which holds the same records under the keys that a user would choose. It also runs
// the same reads against a node over gRPC.
package reads
