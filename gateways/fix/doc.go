// Package fix serves an exchange over FIX 4.4: orders, execution reports, lists of instruments, books and trades.
//
// Execution reports are made from records once they are in the journal. So no failure of an exchange or a leader drops,
// repeats or retracts one. Rejections leave no record: they are reported from the exchange's responses.
//
// Package session implements the session layer, package wire the encoding.
package fix
