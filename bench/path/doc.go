// Package path measures the path of an order or a published trade: from a client to the disks of one cluster, and on to
// its readers.
//
// Exchanges, gateways, storage nodes and NATS servers are separate processes. One loop drives every system, so all are
// timed alike.
package path
