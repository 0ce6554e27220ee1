// Package readback reads the records of a lake as the streams that they came from, and
// checks them on the way.
//
// # Order
//
// A data file consists of runs that are sorted by instrument and seq, so runs can be merged with one chunk of each in
// memory. To bound the open files, they are read in windows of global sequence numbers. A window has one batch of the
// exporter, or some runs that overlap.
package readback
