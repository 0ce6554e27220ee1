// Package localcluster runs storage nodes as processes on the loopback interface, for the
// demo, for experiments, and for tests that kill them.
package localcluster
