// Package ingest measures durable ingest on three replicas that share this process and one disk: how many records a
// second are acknowledged, and how long a batch takes from submission to acknowledgement.
//
// Each system has its own source file, which opens a cluster; the driver is the same for all. A batch counts when the
// system reports that a majority has it. Each system's durable field says what is on disk by then.
package ingest
