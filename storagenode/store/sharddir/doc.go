// Package sharddir describes the directory of one shard: the names and formats of its files, how it is cleaned up after
// a crash, and how it is checked for damage. Programs that only inspect or copy a directory need this package alone;
// package store works on the data.
//
// The invariants between the files are in ../DESIGN.md.
package sharddir
