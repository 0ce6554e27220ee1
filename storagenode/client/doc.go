// Package client talks to the shards of a cluster. It looks up an instrument's shard in the shard map, finds the
// shard's leader, follows changes of leader and members, and retries temporary errors.
//
// Reads go to the leader and see everything that was acknowledged before the call. A read that names a member goes to
// that replica only and may be stale. Such reads are used to compare replicas.
package client
