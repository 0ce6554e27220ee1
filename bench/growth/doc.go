// Package growth measures how cost grows with the instruments of a shard, the shards of an exchange, accounts, open
// orders, and records of history.
package growth
