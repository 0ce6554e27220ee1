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
	faultUnexported  = "has lost its shards before its lake was seen complete, so SQL may lack records"
	remedyUnexported = "put its former values back, so that its retained volumes are exported"
)

// Stopped returns the names of the clusters whose backup can prove their lake complete now.
func (r Roster) Stopped(now Namespace) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool {
		parts := now.Clusters[name]
		return !r[name].needsProof() || parts.HasWriter || !parts.HoldsRecords
	})
}

// LacksProof reports whether a view's cluster may have records that its lake has not.
func (c Cluster) LacksProof() bool { return c.needsProof() && !c.IsExported }

func (c Cluster) needsProof() bool {
	mayHaveRecords := c.HadRecords || c.HadWriter // the operator sees the first ones only after some seconds
	return c.WasLive && mayHaveRecords && len(c.Entries) > 0
}

func (c Cluster) withProof(name string, now Namespace) Cluster {
	parts := now.Clusters[name]
	isLive := parts.HasWriter || now.listsAsLive(name)
	if isLive && parts.IsFormed {
		c.WasLive = true
	}
	switch {
	case parts.HasWriter, parts.Backup == BackupIncomplete:
		c.IsExported = false
	case parts.Backup == BackupComplete:
		c.IsExported = true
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
