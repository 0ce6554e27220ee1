// Package orders measures the trading path: from an order to its answer, with all its notifications published to an
// outbox, in process and through gRPC.
//
// The flow comes from package synthetic: quotes around a price that walks at random, cancels, amends, marketable orders
// and sweeps. It is generated ("drawn") beforehand against a separate exchange. The exchange is deterministic, so the
// same requests give the same results in every run. Neither generating the flow nor looking up order ids is timed.
//
// A second flow models a stock with short-lived orders: nine in ten are cancelled, one in seven is immediate or cancel,
// one in five is amended.
//
// At a fixed rate, a request's latency counts from when it is due, not from when it is sent. So a stall is charged to
// all requests that it delays.
package orders
