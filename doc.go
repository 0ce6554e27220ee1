// Package countinghouse is the Go client of Countinghouse. It does three jobs:
//
//   - [OpenWriter] stores the trades, orders and account updates of your own matching engine, through a sidecar
//     or, on Linux, in an outbox of its own.
//   - [Follow] reads all final transactions in order, from any position.
//   - [Dial] trades on the exchange of Countinghouse, across its failovers.
//
// In events, prices and money are exact [Decimal] numbers. Volumes are whole lots.
package countinghouse
