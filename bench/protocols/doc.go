// Package protocols measures the time from sending an order to its execution report, for each protocol.
//
// Exchange, gateway and storage node are separate processes. The orders are IOC orders that match nothing, so they are
// all alike and the book stays empty.
package protocols
