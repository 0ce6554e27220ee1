// Package recovery measures how soon a storage node is back after kill -9, how fast an empty replica gets a snapshot,
// and how much flushes and snapshots delay concurrent writers. The node runs in its own process.
package recovery
