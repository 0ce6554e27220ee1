// Package exchange puts an exchange together: order router, outbox and
// subscriber, and the recovery that precedes the first order.
//
// # Recovery
//
// Open brings an exchange back to its last state. It loads a checkpoint, compares outbox and storage, fences all earlier
// exchanges, replays the later records, and checks the result against the state file. Then it lists new instruments,
// records changed terms, and delists what Config.InstrumentFile no longer names. Package internal/recovery/succession decides each
// step, by the table in ARCHITECTURE.md.
//
// A start needs only the journal's shard, unless the journal is not open or the checkpoint is older than it. Open fails
// if a shard that it needs does not answer, or accepts no writes, within Config.StorageWait. There are two exceptions:
//
//   - The outbox still holds every record after the checkpoint, and the machine has not gone down since it last agreed
//     with the shards. Then it alone is replayed.
//   - The outbox is empty, and Config.Init declares that this is the first start of the cluster.
//
// In both cases Open waits only Config.OfflineAfter. When the shards are back, the exchange compares and fences before
// anything is delivered. It stops if it finds a difference, or if another exchange fences it later; see Failed.
//
// An empty outbox replaces a lost one, and continues after the stored records. That costs the records that were not
// durable. If the journal is lost too, the shards may end unevenly. The start then fails, and names the records. With
// Config.AcceptLoss it continues from before the first missing one, and a HistoryCut voids the later ones.
//
// # Delivery
//
// Once it has fenced, the exchange writes a grant for a subscriber.Process: its own, or with Config.ExternalSubscriber one
// in another process. It trades whether or not its records are delivered, until the outbox is full; see Config.Policy.
//
// A shard that loses acknowledged records gets them again from the journal. If the journal loses some, the outbox has
// the most recent ones. Older ones must be restored from the lake.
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
