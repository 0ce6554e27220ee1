// Package path measures the whole path of an order: from a client through gateway, exchange and journal to the disks of
// the instruments' shards. The suite "path" has one exchange, and keeps orders in flight for seconds. The suite
// "steady" has a venue as deployed, and offers fixed rates for minutes.
//
// Exchange, gateway, storage nodes and NATS servers are separate processes. One loop drives every system, so ours, the
// peer and the floors are timed alike.
package path
