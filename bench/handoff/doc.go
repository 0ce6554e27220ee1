// Package handoff measures how one notification leaves the trading path: what it costs the publisher, and when another
// process sees it.
//
// Our side publishes to the exchange's outbox as the gateway does: reserve, fill 128 bytes in place, publish with one
// store. A single publisher needs no lock; several take turns under a mutex, as requests do in the exchange's router.
// The alternatives are a buffered channel with a non-blocking send, and xsync's bounded SPSC and MPMC queues. Each
// holds as many records as one outbox file. The floor is a bare copy of 128 bytes into mapped memory.
//
// The other process is this program, started again with an environment variable set.
package handoff
