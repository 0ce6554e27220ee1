// Package remote is the countinghouse.Writer that publishes through a sidecar, a pair or "countinghouse up". It builds on any
// operating system.
//
// A call passes through three places. The gate puts the numbers of concurrent callers in order. The backlog packs the calls into
// requests, and keeps each until it is durable, so that it can be sent again after a takeover. Neither does any I/O. The Writer
// runs two goroutines: one sends a request at a time, and the other asks what is durable, so that slow storage holds up no caller
// who does not wait for it.
//
// docs/reference/writer.md has the protocol's rules, which the Python package follows too.
package remote
