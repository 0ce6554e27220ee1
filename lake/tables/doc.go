// Package tables defines how the exchange's records are stored in the lake: the table of
// each record type, the names of the columns, and how a row becomes the same 128 bytes
// again.
//
// Every record is in exactly one table. It is a row there, or part of the row of its event; see LastSeqColumn. Prices are decimals, next to the ticks from
// which they were computed. Sums of money are decimals with as many digits after the
// point as the currency has. Enumerations are words. Fields that a record type does not
// have are null.
package tables
