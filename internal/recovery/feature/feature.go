// Package feature says what may be written in a cluster. The level rises once all programs can follow, and never falls.
// Until it rises, the release before can still take over.
package feature

// Level is a cluster's feature level, or the highest that a program can follow. Zero is unknown.
type Level uint32

// The levels.
const (
	// Direct has no journal: records go from the outbox straight to the shards.
	Direct Level = 1
	// Journal adds the journal, its Raft commands, and the record kinds of the same release.
	Journal Level = 2
	// Named adds the history's name, and the Raft commands that store it. It also adds the records of authors,
	// rejections and corrections.
	Named Level = 3
	// Wide adds a foreign engine's amounts beyond 64 bits, and its assets with any name. No cluster stores this level, because
	// v0.5 takes these records but would refuse the number. The writer asks the members instead.
	Wide Level = 4
	// Lifecycle adds a foreign engine's adjustments, settlements and delistings. As for Wide, the writer asks the members.
	Lifecycle Level = 5
	// Packed adds a foreign engine's packed texts. No cluster stores it either. The writer uses notes until all programs follow.
	Packed Level = 6
	// AsSent adds a foreign engine's events with quantities, its rejections and other events, and tagged texts. As for Wide, the
	// writer asks the members.
	AsSent Level = 7

	// Newest is the highest level that a cluster stores, and the level of a cluster that this build begins.
	Newest = Named
	// Known is the highest level that this build can follow.
	Known = AsSent
)
