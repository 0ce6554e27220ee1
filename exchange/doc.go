// Package exchange puts an exchange together: order router, outbox and
// subscriber, and the recovery that precedes the first order.
//
// # Recovery
//
// Open brings an exchange back to its last state, in these steps:
//
//  1. It loads the newest checkpoint, and opens the outbox, which no other exchange may
//     have open.
//  2. It asks the journal for its end, and compares the records that the outbox still holds for delivery with those
//     that are stored. A difference fails the start with ErrDiverged, which shows both records.
//  3. It opens the journal with a higher epoch than before, so no other exchange can write any more. If one wrote
//     meanwhile, step 2 runs again.
//  4. It starts the subscriber, which delivers what the outbox still holds.
//  5. It replays what follows the checkpoint, and then the undelivered records. Each number must occur once, and each
//     record must follow from those before it.
//  6. It compares the result with the state file: the replay must reach the state
//     noted there, and the hashes must be equal at that point. The replay must
//     also end exactly where the outbox ends.
//  7. It lists new instruments, records terms that changed, and delists what
//     Config.InstrumentFile does not name any more.
//
// # Where the records come from
//
// A start needs only the journal's shard, unless its checkpoint is older than the journal. If the journal is not open,
// steps 2, 3 and 5 apply to every stream of every shard instead.
//
// Open fails if a shard that it needs does not answer, or accepts no writes,
// within Config.StorageWait. There are two exceptions:
//
//   - The outbox still holds every record after the checkpoint, and the machine has
//     not gone down since it last agreed with the shards. Then it alone is replayed.
//   - The outbox is empty and Config.Init declares that this is the first start
//     of the cluster, with nothing stored anywhere.
//
// In both cases Open waits only Config.OfflineAfter for the shards, unless they fall silent during the comparison of
// step 2. When they are back, the exchange makes that comparison and fences, before anything is
// delivered. It stops if it finds a difference, or if another exchange fences it later; see Failed.
//
// If the outbox is empty and the shards hold records, it replaces a lost outbox, and continues after the highest stored
// global sequence number. If the outbox is behind the shards although the machine did not go down, the start fails:
// another exchange has written.
//
// # Delivery
//
// After step 3 the exchange writes a grant for a subscriber.Process: its own, or with Config.ExternalSubscriber one in
// another process. The replay reads undelivered records from the outbox. An exchange that started without the shards
// compares and fences in the background until it succeeds, and writes the grant then.
//
// The exchange trades whether or not its records are delivered, until the outbox is full; see Config.Policy. With an
// external subscriber, it learns only from that process that it was fenced or that a shard diverges.
//
// A shard may lose acknowledged records, for example when it is restored from a backup. It gets them again from the
// journal. If the journal's own shard loses some, the outbox retains the most
// recent ones and delivers them again; at a start, it does so before the replay. If it lacks some, the exchange stops
// or does not start, and names them.
//
// # What a lost outbox costs
//
// It costs the records that were not durable. The journal has all others, in whole transactions.
//
// Without an open journal, each shard gets its records at its own pace. So if an outbox is lost, or its tail is lost in a machine crash, the
// streams may end at different points in time. Nothing can be rebuilt beyond the first missing record. No durable order
// is affected, because such an order is acknowledged only when all earlier records of all streams are on a quorum. The
// start fails, and names the records. With Config.AcceptLoss it continues from before the first missing record. Later
// records stay in the shards, and a HistoryCut in their streams voids them. Whatever the outbox still holds is
// delivered first.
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
