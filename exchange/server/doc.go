// Package server serves an exchange over gRPC: order entry, market data, the drop copy,
// accounts, control and health checks. It serves metrics over HTTP.
//
// Decimals are converted to ticks and minor units here, and answers give both; the packages below know no decimals. A
// rejected request gets the name of a documented reason (package risk) and a message that names the field. Orders,
// cancels and amends are rejected through the router even if this package finds the fault. So the reasons keep their
// precedence, and the counters and the drop copy include those rejections.
//
// Everything that clients can make the server hold is bounded: the streams of a
// connection, the size of a message, the subscribers to market data and drop copy, the
// events by which each may lag, and the requests that wait for durability, per session
// and in total.
package server
