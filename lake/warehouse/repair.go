package warehouse

// A table's data files say all that its manifests do, and they have checksums. So a repair keeps the manifests and files that
// are sound, and looks in the table's directory for files with the other rows. The caller writes the rows that are still
// missing. Nothing is committed until the table has as many rows as before, and no file is removed.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// repairedProperty changes with each repair of a table, and in the last table with each repair of the lake.
const repairedProperty = "countinghouse.repaired"

// LastRepair identifies a table's last repair. A repair may take back files that were orphans before it.
func LastRepair(t *table.Table) string { return t.Properties()[repairedProperty] }

// FileDamage is the Damage of a file of a table.
type FileDamage struct {
	Damage
	File File
}

// Unwrap returns the Damage.
func (d FileDamage) Unwrap() error { return d.Damage }

// Repair replaces what is damaged in one table. It is not goroutine-safe.
type Repair struct {
	// Table is the newest version that can be read, and Has says how far that is complete.
	Table *table.Table
	Has   State
	// Needs is the global sequence number up to which the table was complete. It exceeds Has.Through if a commit was lost.
	Needs uint64
	// Lacks is the number of rows up to Has.Through that no sound file has. They lie from First to Last.
	Lacks       int64
	First, Last uint64

	lake    *Lake
	catalog table.CatalogIO // takes the commit: the lake's own, or a successor if a version is lost
	of      *tables.Table
	sound   Manifests
	dropped map[string]bool // the manifests that are damaged
	lost    totals          // what the snapshot counts, and the sound manifests do not
	damaged []File
	added   []File

	lostList, lostVersion bool
}

// BeginRepair examines a table's metadata, and looks for files that can replace the lost and the damaged ones. Its error
// is a FileDamage if it meets another damaged file, which must then be repaired together with these. It wraps ErrNoVersion
// if the table must be created first.
func (l *Lake) BeginRepair(ctx context.Context, of *tables.Table, damaged []File) (*Repair, error) {
	r := &Repair{lake: l, catalog: l.Catalog, of: of, dropped: make(map[string]bool)}
	if err := r.load(ctx); err != nil {
		return nil, err
	}
	if err := r.readManifests(ctx); err != nil {
		return nil, err
	}
	r.First, r.Lacks = r.Has.Through+1, r.lost.rows
	if r.lost.rows > 0 {
		r.First, r.Last = 1, r.Has.Through
	}
	for _, sought := range damaged {
		same, err := r.sound.Collect(ctx, func(f *File) bool { return f.Overlaps(sought.First, sought.First) })
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(same, func(f File) bool { return f.Path == sought.Path }) { // or else it was replaced meanwhile
			r.damaged, r.Lacks = append(r.damaged, sought), r.Lacks+sought.Rows
			r.First, r.Last = min(r.First, max(sought.First, 1)), max(r.Last, min(sought.Last, r.Has.Through))
		}
	}
	if r.Lacks <= 0 {
		return r, nil
	}
	return r, r.takeUnlisted(ctx)
}

// IsNeeded is false if nothing is damaged any more.
func (r *Repair) IsNeeded() bool {
	return r.hasLostMetadata() || len(r.damaged) > 0 || r.Needs > r.Has.Through
}

func (r *Repair) hasLostMetadata() bool { return r.lostVersion || r.lostList || len(r.dropped) > 0 }

// readManifests sorts the manifests into sound and dropped ones. In place of a damaged list it takes that of the parent.
func (r *Repair) readManifests(ctx context.Context) error {
	s := r.Table.CurrentSnapshot()
	if s == nil {
		return nil
	}
	from := r.lake.open(ctx)
	entries, err := manifestsOf(s, from)
	r.lostList = isTear(err)
	if r.lostList {
		entries, err = earlierManifests(r.Table, from)
	}
	if err != nil {
		return err
	}
	o := &origin{columns: columnsOf(r.of, r.Table.Schema()), open: r.lake.fsOf}
	for _, entry := range slices.DeleteFunc(entries, func(m iceberg.ManifestFile) bool { return !hasData(m) }) {
		m, err := summarize(ctx, o, entry)
		switch {
		case isTear(err):
			r.dropped[entry.FilePath()] = true
		case err != nil:
			return err
		default:
			r.sound = append(r.sound, m)
		}
	}
	if !r.lostList && len(r.dropped) == 0 {
		return nil
	}
	files, rows, bytes, err := Size(ctx, r.Table)
	soundFiles, soundRows, soundBytes := r.sound.Totals()
	r.lost = totals{int64(files - soundFiles), rows - soundRows, bytes - soundBytes}
	return err
}

// earlierManifests returns those of the snapshot before the current one, or none if its list is damaged too.
func earlierManifests(t *table.Table, from fullIO) ([]iceberg.ManifestFile, error) {
	parent := t.SnapshotByID(orZero(t.CurrentSnapshot().ParentSnapshotID))
	if parent == nil {
		return nil, nil
	}
	entries, err := manifestsOf(parent, from)
	if isTear(err) {
		return nil, nil
	}
	return entries, err
}

// Add adds a file with rows that the table lacks. They lie all up to Has.Through, or all after it.
func (r *Repair) Add(f File) {
	r.added = append(r.added, f)
	if f.Last <= r.Has.Through {
		r.Lacks -= f.Rows
	}
}

// Commit makes the repair. reached is the state at Needs, if that is after Has.Through. Its errors are like those of Append.
func (r *Repair) Commit(ctx context.Context, reached State) error {
	if r.Lacks != 0 {
		return notCommitted(fmt.Errorf("the table would differ by %d rows from what it had", -r.Lacks))
	}
	t, err := r.current(ctx)
	if err != nil {
		return notCommitted(err)
	}
	c := &change{operation: table.OpReplace, add: r.added, properties: iceberg.Properties{}}
	if r.Needs > r.Has.Through && r.of != tables.TermsTable {
		c = appending(r.Needs, reached.names(), r.added)
		c.operation = table.OpAppend
	}
	c.remove, c.repair = r.damaged, r
	c.properties[repairedProperty] = uuid.New().String()
	if LotsChecked(t) > 0 { // a file that is taken back may be from before a late lot
		c.properties[lotsProperty] = ""
	}
	_, err = r.lake.commitThrough(ctx, r.catalog, t, c)
	return err
}

// current returns the version that the repair is committed to. Exports go on beside a repair, unless the damage stops them.
func (r *Repair) current(ctx context.Context) (*table.Table, error) {
	for _, f := range r.added { // a sweep may have taken it for an orphan
		if err := (inventory{from: r.lake.open(ctx)}).check(f.Path, f.Bytes); err != nil {
			return nil, err
		}
	}
	if r.lostVersion || r.lostList || r.Needs > r.Has.Through {
		return r.Table, nil
	}
	t, err := r.lake.LoadTable(ctx, ID(r.of))
	if err == nil && t.Metadata().TableUUID() != r.Table.Metadata().TableUUID() {
		err = ErrReplaced
	}
	return t, err
}

// manifests returns the sound manifests of a snapshot's parent.
func (r *Repair) manifests(s *nextSnapshot) (sound []iceberg.ManifestFile, err error) {
	if r.lostList {
		for _, m := range r.sound {
			sound = append(sound, m.entry)
		}
		return sound, nil
	}
	all, err := s.parentsManifests()
	if err != nil {
		return nil, err
	}
	sound = slices.DeleteFunc(slices.Clone(all), func(m iceberg.ManifestFile) bool { return r.dropped[m.FilePath()] })
	if len(all)-len(sound) != len(r.dropped) {
		return nil, fmt.Errorf("%s: %w", slices.Min(slices.Collect(maps.Keys(r.dropped))), ErrReplaced)
	}
	return sound, nil
}

// Close frees what the repair has cached.
func (r *Repair) Close() {
	for _, m := range r.sound {
		opened.drop(m)
	}
}

// NoteRepair tells the readers that watch only the last table to list the others again.
func (l *Lake) NoteRepair(ctx context.Context, last *table.Table) error {
	_, err := l.commit(ctx, last, &change{properties: iceberg.Properties{repairedProperty: uuid.New().String()}})
	return err
}

// CheckHead fails unless a table can take a commit: its version and its manifest list are sound, and it has lost no commit.
// The error wraps ErrDamaged if it proves damage. The table is nil if it has never existed.
func (l *Lake) CheckHead(ctx context.Context, of *tables.Table) (*table.Table, error) {
	last, err := l.Table(ctx, tables.TermsTable)
	if err != nil && (of == tables.TermsTable || !isTear(err)) {
		return nil, WithRemedy(err)
	}
	t, err := l.Table(ctx, of)
	if err == nil && last != nil {
		err = CheckComplete(last, of, t)
	}
	if errors.Is(err, ErrIncomplete) {
		return nil, shortened{ErrDamaged, fmt.Sprintf("%s/metadata has lost its newest version: %v", l.tableRoot(ID(of)), err)}
	}
	if err == nil && t != nil && t.CurrentSnapshot() != nil {
		err = checkList(ctx, t)
	}
	return t, WithRemedy(err)
}

func checkList(ctx context.Context, t *table.Table) error {
	from, err := t.FS(ctx)
	if err != nil {
		return err
	}
	_, err = manifestsOf(t.CurrentSnapshot(), from)
	return err
}

// markOf returns the global sequence number up to which the last table says that another one is complete.
func markOf(last *table.Table, of *tables.Table) (uint64, error) {
	mark, err := parseMark(cmp.Or(last.Properties()[eachProperty+of.Name], "0"))
	if err != nil {
		return 0, fmt.Errorf("table %s: property %s%s: %w", last.Location(), eachProperty, of.Name, err)
	}
	return mark, nil
}

// CheckComplete returns ErrIncomplete if a table lacks rows that it had. t may be nil, and was loaded after last.
func CheckComplete(last *table.Table, of *tables.Table, t *table.Table) error {
	has, err := Through(t)
	if err != nil {
		return err
	}
	wanted, err := markOf(last, of)
	if err == nil && has < wanted {
		err = fmt.Errorf("%w: table %s has its rows up to record %d, and had them up to %d", ErrIncomplete, of.Name, has, wanted)
	}
	return err
}
