// Package roster is the operator's memory of the clusters in a namespace. A rollback or a reinstall takes an engine out of
// the values, but not its records. The roster keeps such a cluster in the view, and says what it has lost, until a person
// says to forget it.
package roster

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// A roster is stored in this ConfigMap, under this key. No release owns it.
const (
	ConfigMap = "countinghouse-roster"
	Key       = "roster.json"
)

// Roster has the clusters by name.
type Roster map[string]Cluster

// Cluster is what the roster remembers of one cluster.
type Cluster struct {
	HadRecords  bool `json:"hadRecords,omitempty"`
	HadWriter   bool `json:"hadWriter,omitempty"`
	HadExporter bool `json:"hadExporter,omitempty"`
	// HasBegun means that a shard was formed, or that a view has listed the cluster as ended. It may then have records that
	// the operator has not seen.
	HasBegun bool `json:"hasBegun,omitempty"`
	// WasSeenNew means that the roster has seen it join a view, or wait for its first shard. Without that, it may have begun unseen.
	WasSeenNew bool `json:"wasSeenNew,omitempty"`
	// WasLive means that its formed shards had a writer, or that a view read them. Its lake then needs proof to stand for it.
	WasLive bool `json:"wasLive,omitempty"`
	// IsExported is that proof: its backup was complete after its last writer had gone.
	IsExported bool `json:"isExported,omitempty"`
	// HasShards means that it had shards at the last update. They take records while no operator runs, so the proof then holds
	// only as long as one operator watches.
	HasShards bool `json:"hasShards,omitempty"`
	// StoppedAt is its last record after its writer had gone. A later one shows a writer that has no Service.
	StoppedAt uint64 `json:"stoppedAt,omitempty"`
	// Entries has the cluster's last entry in each view.
	Entries map[string]clusters.Cluster `json:"entries,omitempty"`
	// Forgotten means that a person has accepted that no view reads the cluster.
	Forgotten bool `json:"forgotten,omitempty"`
	// ForgottenBy are the views whose values have forgotten it. They can do so only once, because a rollback would repeat
	// their word for records that came after it.
	ForgottenBy []string `json:"forgottenBy,omitempty"`
	// Faults are what it lacked at the last update. Each continues a sentence that begins with the cluster.
	Faults []string `json:"faults,omitempty"`
}

// Namespace is what exists now.
type Namespace struct {
	Clusters map[string]Parts
	Views    map[string]View
	// IsWatched means that the caller has seen every change since the last update. Only the operator can say so.
	IsWatched bool
}

// Parts is what exists of one cluster.
type Parts struct {
	HasShards    bool
	IsFormed     bool // a shard can take records
	HoldsRecords bool
	IsRestored   bool // a shard gets the records of a lake
	IsFromChart  bool // a release has made a shard
	HasWriter    bool // or an exchange
	HasExporter  bool
	Backup       Backup
	End          uint64 // its last record, if Backup is known
}

// View is what the values say about one view.
type View struct {
	Runs   bool
	Listed []clusters.Cluster
	Forget []string
}

func (v View) entry(name string) (clusters.Cluster, bool) {
	i := slices.IndexFunc(v.Listed, func(e clusters.Cluster) bool { return e.Name == name })
	if i < 0 || !v.Runs {
		return clusters.Cluster{}, false
	}
	return v.Listed[i], true
}

func (n Namespace) lists(name string) bool {
	for _, v := range n.Views {
		if _, isListed := v.entry(name); isListed {
			return true
		}
	}
	return false
}

func (n Namespace) hasView() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(n.Views)), func(v View) bool { return v.Runs })
}

func (n Namespace) hasShards() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(n.Clusters)), func(p Parts) bool { return p.HasShards })
}

// Parse reads the text of String. An empty text is an empty roster.
func Parse(text string) (Roster, error) {
	r := Roster{}
	if text == "" {
		return r, nil
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return nil, fmt.Errorf("ConfigMap %s cannot be read: correct it, or delete it to forget all clusters that the values lack: %w", ConfigMap, err)
	}
	return r, nil
}

func (r Roster) String() string {
	text, _ := json.MarshalIndent(r, "", "  ") // no field can fail
	return string(text)
}

// Views returns the views that have listed a cluster.
func (r Roster) Views() (names []string) {
	for _, c := range r {
		names = slices.AppendSeq(names, maps.Keys(c.Entries))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Faulty returns the names of the clusters that have faults.
func (r Roster) Faulty() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return len(r[name].Faults) == 0 })
}

// Warning says what a faulty cluster lacks, and what to do.
func (r Roster) Warning(name string) string {
	remedy := "correct the values"
	switch {
	case r[name].AwaitsShards():
		return fmt.Sprintf("cluster %s %s: create them, or %s", name, strings.Join(r[name].Faults, ", and "), remedy)
	case slices.Contains(r[name].Faults, faultUnexported):
		remedy = remedyUnexported
	case slices.Contains(r[name].Faults, faultUnseenWriter):
		remedy = remedyUnseenWriter
	}
	return fmt.Sprintf("cluster %s %s: %s, or accept that with \"kubectl countinghouse forget %[1]s\"", name, strings.Join(r[name].Faults, ", and "), remedy)
}

// AwaitsShards reports whether a new cluster lacks only its first shards. An installation creates those last.
func (c Cluster) AwaitsShards() bool {
	hasOtherFault := slices.ContainsFunc(c.Faults, func(fault string) bool { return !strings.HasPrefix(fault, faultNoShards) })
	return !c.HasBegun && len(c.Faults) > 0 && !hasOtherFault
}

// Forget accepts all that a cluster has lost. The next update remembers what it still has.
func (r Roster) Forget(name string) {
	r[name] = Cluster{HadRecords: r[name].HadRecords, HasBegun: r[name].HasBegun, Forgotten: true, ForgottenBy: r[name].ForgottenBy}
}

// Updated returns the roster with what exists now.
func (r Roster) Updated(now Namespace) Roster {
	names := slices.AppendSeq(slices.Collect(maps.Keys(r)), maps.Keys(now.Clusters))
	for _, v := range now.Views {
		for _, e := range v.Listed {
			names = append(names, e.Name)
		}
	}
	next, knownViews := Roster{}, r.Views()
	for _, name := range names {
		c := r[name].withProof(name, now).updated(name, now, knownViews)
		hasPast := c.HadWriter || c.HadExporter || c.Forgotten
		mayLoseParts := hasPast && now.Clusters[name].HasShards
		if mayLoseParts || len(c.Entries) > 0 || len(c.ForgottenBy) > 0 {
			next[name] = c
		}
	}
	if !now.hasShards() && !now.hasView() {
		return next // all is uninstalled, so no answer can lack records
	}
	for _, name := range names {
		c := next[name]
		c.Faults = slices.Concat(next.readerFaults(name, now), c.partFaults(name, now), c.lakeFaults(name, now))
		if len(c.Faults) > 0 {
			next[name] = c
		}
	}
	return next
}

func (c Cluster) updated(name string, now Namespace, knownViews []string) Cluster {
	parts, before := now.Clusters[name], c.Entries
	c.Faults, c.Entries = nil, make(map[string]clusters.Cluster)
	c.HadRecords = c.HadRecords || parts.HoldsRecords || parts.IsRestored
	c.HasBegun = c.HasBegun || c.HadRecords || parts.IsFormed
	isForming := parts.HasShards && !parts.IsFormed
	c.WasSeenNew = c.WasSeenNew || isForming
	c.HadWriter = c.HadWriter || parts.HasWriter
	c.HadExporter = c.HadExporter || parts.HasExporter
	c.Forgotten = c.Forgotten && !parts.HasWriter && !now.lists(name)
	maps.Copy(c.Entries, before)
	for view, v := range now.Views {
		last, wasListed := before[view]
		entry, isListed := v.entry(name)
		endsTooEarly := entry.HasEnded() && parts.HasWriter && parts.IsFormed
		isRenamed := slices.ContainsFunc(v.Listed, func(e clusters.Cluster) bool { return e.Lake != "" && e.Lake == last.Lake })
		hasForgotten := slices.Contains(c.ForgottenBy, view)
		isBack := hasForgotten && wasListed
		switch {
		case isListed && wasListed && endsTooEarly:
		case isListed:
			joins := !wasListed && slices.Contains(knownViews, view)
			c.WasSeenNew = c.WasSeenNew || joins
			c.HasBegun = c.HasBegun || entry.HasEnded()
			c.Entries[view] = entry
		case slices.Contains(v.Forget, name) && !isBack:
			delete(c.Entries, view)
			if !hasForgotten {
				c.ForgottenBy = slices.Sorted(slices.Values(append([]string{view}, c.ForgottenBy...)))
			}
			c.HadWriter, c.HadExporter, c.Forgotten = parts.HasWriter, parts.HasExporter, true
		case isRenamed && last.HasEnded() && !c.LacksProof(), c.hasNeverBegun() && !last.HasEnded():
			delete(c.Entries, view)
		}
	}
	return c
}

// hasNeverBegun is the only proof that a cluster has no records. Only the operator forms shards, and no writer starts before that.
func (c Cluster) hasNeverBegun() bool { return c.WasSeenNew && !c.HasBegun }

// IsMissed reports whether answers may lack records while a live cluster has no shard map.
func (r Roster) IsMissed(name string, now Namespace) bool {
	hasLostShards := r[name].HasBegun && !now.Clusters[name].IsFormed
	return r[name].HadRecords || hasLostShards
}

// remains returns what a view can still read of a cluster that has left its values. A lake counts only if the cluster is
// known to have had records: a mistyped one would fail every query.
func (c Cluster) remains(view string, parts Parts) (entry clusters.Cluster, isReadable bool) {
	entry, isRemembered := c.Entries[view]
	switch {
	case !isRemembered:
		return entry, false
	case entry.HasEnded():
		return entry, c.HadRecords
	case parts.IsFormed:
		return entry, true
	}
	return lakeOf(entry), c.HadRecords && c.HadExporter && entry.Lake != ""
}

// lakeOf returns the entry of a live cluster as if it had ended.
func lakeOf(live clusters.Cluster) clusters.Cluster {
	return clusters.Cluster{Name: live.Name, Lake: live.Lake, Namespace: live.Namespace, SQLOnly: live.SQLOnly}
}

// List returns what a view's readers get: the clusters of its values, and then those that it keeps. The roster must be updated.
func (r Roster) List(view string, now Namespace) (list []clusters.Cluster) {
	for _, e := range now.Views[view].Listed {
		list = append(list, r[e.Name].Entries[view])
	}
	for _, name := range slices.Sorted(maps.Keys(r)) {
		entry, isReadable := r[name].remains(view, now.Clusters[name])
		collides := slices.ContainsFunc(list, func(e clusters.Cluster) bool {
			sharesLake := e.Lake != "" && e.Lake == entry.Lake
			return e.Name == name || sharesLake
		})
		if isReadable && !collides && len(list) < clusters.Max {
			list = append(list, entry)
		}
	}
	return list
}

func (r Roster) readerFaults(name string, now Namespace) (faults []string) {
	c, parts := r[name], now.Clusters[name]
	for _, view := range slices.Sorted(maps.Keys(c.Entries)) {
		v := now.Views[view]
		entry, isListed := v.entry(name)
		hasOtherReaders := parts.HasWriter || now.lists(name) // a writer serves its own feed
		isKept := v.Runs && slices.Contains(r.List(view, now), c.Entries[view])
		hasLaterRecords := entry.End.GlobalSeq > 0 && entry.End.GlobalSeq < c.StoppedAt
		switch {
		case isListed && entry.HasEnded() && parts.HasWriter:
			faults = append(faults, "has a writer, although the values of "+view+" say that it has ended")
		case isListed && !entry.HasEnded() && !parts.HasShards:
			faults = append(faults, faultNoShards+view+" could read")
		case hasLaterRecords:
			faults = append(faults, fmt.Sprintf("has records up to %d, but the values of %s give %d as its end, so the feed may skip the rest", c.StoppedAt, view, entry.End.GlobalSeq))
		case isListed, !v.Runs && hasOtherReaders:
		case isKept && c.Entries[view].HasEnded():
			faults = append(faults, "has left the values of "+view+", whose SQL still reads its lake")
		case isKept:
			faults = append(faults, "has left the values of "+view+", whose SQL and feed still read it")
		case v.Runs && slices.Contains(r.List(view, now), lakeOf(c.Entries[view])):
			faults = append(faults, "has left the values of "+view+" and has lost its shards, so SQL has only its lake")
		default:
			faults = append(faults, "is missing from the SQL and the feed of "+view)
		}
	}
	// It may have left the values before there was a roster.
	isLeftOver := parts.HoldsRecords && parts.IsFromChart && !parts.HasWriter
	if isLeftOver && now.hasView() && len(c.Entries) == 0 && !c.Forgotten {
		faults = append(faults, "has records that no view reads")
	}
	return faults
}

func (c Cluster) partFaults(name string, now Namespace) (faults []string) {
	parts := now.Clusters[name]
	if !parts.HoldsRecords {
		return nil
	}
	if c.HadWriter && !parts.HasWriter && !now.lists(name) { // a listed engine is stopped on purpose
		faults = append(faults, "has lost its writer or exchange")
	}
	if c.HadExporter && !parts.HasExporter {
		faults = append(faults, "has lost its exporter")
	}
	return faults
}
