// Package torture runs real storage nodes under faults and checks every guarantee that a
// client can observe. Writers append, readers read and members are replaced, while
// processes are killed or paused and the network misbehaves.
//
// Whole shards are killed or paused too. With exchanges, the first fault kills the active one while the shard of the
// traded instrument is down: orders must become durable again before that shard returns.
//
// One member of a shard at a time is alive and wrong: it has a flipped bit in any of its files, starts from an old copy of its
// directory, syncs slowly, or has silent links to the clients. It must heal without help.
//
// Up to three faults overlap. Some kinds are combinations themselves: the only member with the last records cannot open its
// files, or a member repairs itself while any answer may become an error or a time-out.
//
// The clients keep a ledger of what was answered as durable; see lab/workload and lab/takeover.
// At the end all faults are healed, all
// nodes are killed and restarted, and every record is read from every replica.
//
// The seed determines the plan of faults, the sizes of batches and the choices of the
// readers. It does not determine the timing of processes and disks. So the same seed
// gives the same faults, but not the same history.
package torture
