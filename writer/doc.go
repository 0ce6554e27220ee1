// Package writer is the machinery of countinghouse.Writer, which Go programs and the sidecar publish through.
//
// An Encoder checks the entries of a transaction, and stages them as records. The Writer numbers these and commits them to
// the outbox, or compares them with the stored ones if the transaction is repeated. A recorder.Foreign delivers them.
// All that needs Linux. Package remote is the writer that publishes through a sidecar.
package writer
