// Package countinghouse is the Go client of Countinghouse.
//
// Prices and money are exact [Decimal] numbers. Volumes are whole lots.
package countinghouse
