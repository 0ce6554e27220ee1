// Package measure runs benchmarks that give several systems the same task, and reports the results as tables and as
// JSON.
//
// A Suite is a set of cases. In each case, every contestant is measured Runs times, interleaved, so that noise on the
// machine affects all of them. A figure is the median of its runs, with the minimum and maximum. If the ranges of two
// contestants overlap, the table marks the difference as undecided.
package measure
