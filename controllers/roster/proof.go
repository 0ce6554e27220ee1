package roster

import (
	"maps"
	"slices"
)

// Backup is what the operator has just learned of the lake of a cluster without a writer.
type Backup int

// Only an answer that follows the end of the last writer can make a backup complete.
const (
	BackupUnknown Backup = iota
	BackupIncomplete
	BackupComplete
)

const (
	faultNoShards = "has no shards that "

	faultUnexported  = "has lost its shards before its lake was seen complete, so SQL may lack records"
	remedyUnexported = "put its former values back, so that its retained volumes are exported"

	faultUnseenWriter  = "has lost its shards, and the operator could not see when its writer stopped, so SQL may lack records"
	remedyUnseenWriter = "look for its last trade in SQL, and put its former values back if that is missing"
)

// Stopped returns the names of the clusters whose backup can prove their lake complete now. A writer without a Service
// may go on at any moment, so its cluster never gets a proof.
func (r Roster) Stopped(now Namespace) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool {
		parts := now.Clusters[name]
		hasWriterGone := r[name].HadWriter && !parts.HasWriter
		return !r[name].needsProof() || !hasWriterGone || !parts.HoldsRecords
	})
}

// LacksProof reports whether a view's cluster may have records that its lake has not.
func (c Cluster) LacksProof() bool { return c.needsProof() && !c.IsExported }

// needsProof does not ask for HadRecords, because the first records may come unseen.
func (c Cluster) needsProof() bool { return c.WasLive && len(c.Entries) > 0 }

func (c Cluster) withProof(name string, now Namespace) Cluster {
	parts := now.Clusters[name]
	isLive := parts.HasWriter || now.listsAsLive(name)
	if isLive && parts.IsFormed {
		c.WasLive = true
	}
	mayHaveMissedWriter := c.HasShards && !now.IsWatched
	if parts.HasWriter || mayHaveMissedWriter {
		c.IsExported, c.StoppedAt = false, 0
	}
	c.HasShards = parts.HasShards
	hasGrownUnseen := c.StoppedAt > 0 && parts.End > c.StoppedAt
	if hasGrownUnseen {
		c.HadWriter, c.IsExported, c.StoppedAt = false, false, 0
	}
	hasWriterGone := c.HadWriter && !parts.HasWriter
	if hasWriterGone && parts.Backup != BackupUnknown {
		c.IsExported, c.StoppedAt = parts.Backup == BackupComplete, parts.End
	}
	return c
}

func (c Cluster) lakeFaults(name string, now Namespace) []string {
	readsShards := now.listsAsLive(name) // its queries fail without them
	parts := now.Clusters[name]
	isStillEmpty := parts.HasShards && !c.HadRecords
	if !c.LacksProof() || parts.HoldsRecords || isStillEmpty || readsShards {
		return nil
	}
	if !c.HadWriter {
		return []string{faultUnseenWriter}
	}
	return []string{faultUnexported}
}

func (n Namespace) listsAsLive(name string) bool {
	for _, v := range n.Views {
		if entry, isListed := v.entry(name); isListed && !entry.HasEnded() {
			return true
		}
	}
	return false
}
