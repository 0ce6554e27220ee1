// Package exchange puts an exchange together: an order router, and a recorder.Recorder that keeps its records.
//
// Open has the recorder bring the exchange back to its last state. Then it lists new instruments, records changed terms, and
// delists what Config.InstrumentFile no longer names.
//
// # Checkpoints
//
// A checkpoint is a copy of all accounts, positions and orders; see package checkpoint. Two are kept in
// <outbox>.checkpoints. A checkpoint is written only when all its records are on a quorum, so the shards continue where
// it ends, whatever the machine loses. In the background, the exchange verifies each checkpoint by replaying the stored
// records from the previous one.
//
// Records that are in the lake may be trimmed from the shards. A start that has no checkpoint beyond them fetches one
// from an exporter; see Config.Archives.
//
// # The state file
//
// <outbox>.state holds the last known state: a global sequence number and the hash of the state after that record. It
// is replaced at shutdown, and whenever the state is copied for a checkpoint. It also notes if records were dropped,
// after which every start fails with ErrDropped. Removing the file skips both checks; the next start then
// needs the shards.
package exchange
