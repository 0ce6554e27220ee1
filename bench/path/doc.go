// Package path measures the whole path of an order: from a client through gateway, exchange and journal to the disks of
// the instruments' shards.
//
// Exchange, gateway, storage nodes and NATS servers are separate processes. One loop drives every system, so ours, the
// peer and the floors are timed alike.
package path
