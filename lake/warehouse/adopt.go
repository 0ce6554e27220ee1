package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

const (
	// adoptingProperty marks the last table while an adoption is under way.
	adoptingProperty = "countinghouse.adopting"
	// adoptionProperty identifies the adoption that has made a table.
	adoptionProperty = "countinghouse.adoption"
)

// Adoption identifies the last adoption of a table; "" if there was none.
func Adoption(t *table.Table) string { return t.Properties()[adoptionProperty] }

// Adopt makes the surveyed state the live lake, and drops the rows and checkpoints after it. It calls progress before each
// table. changed is false if the lake was live and had no such rows; it is only mended then. After an error, survey and adopt again.
func (s *Survey) Adopt(ctx context.Context, progress func(table string)) (changed bool, err error) {
	state, err := s.Lake().State(ctx)
	if err != nil {
		return false, err
	}
	if s.managed != nil {
		if len(state.Ahead) > 0 {
			return false, errors.New("the lake has rows of an unfinished export: let the exporter finish and stop it, or drop them by adopting without --catalog-url, which makes the lake its own catalog")
		}
		return false, nil
	}
	if state.Through == 0 {
		return false, fmt.Errorf("lake %s holds no records", s.catalog.root)
	}
	if err := s.checkNotLinked(); err != nil {
		return false, err
	}
	for _, v := range s.versions { // a copied hint may name a version before a gap, and so hide all later ones
		if err := s.renewHint(ctx, v); err != nil {
			return false, err
		}
	}
	adoption, live := uuid.New().String(), &Lake{files: s.catalog.files, Catalog: s.catalog, own: true}
	isLive := !s.IsCopy && s.Torn == nil
	isFinished := len(state.Ahead) == 0
	if isLive && !isFinished { // a running exporter may have finished its export since the survey
		head, err := live.Head(ctx)
		if err != nil {
			return false, fmt.Errorf("no rows were dropped, because it is unknown whether their export has finished: adopt again: %w", err)
		}
		isFinished = head.Through > state.Through
	}
	if isLive && isFinished {
		for _, t := range tables.All {
			loaded, err := live.Table(ctx, t)
			if loaded != nil {
				_, err = live.Mend(ctx, loaded)
			}
			if err != nil {
				return false, fmt.Errorf("mend table %s: %w", t.Name, err)
			}
		}
		return false, nil
	}
	defer s.catalog.recent.Store(nil)
	if err := s.mark(ctx, adoption); err != nil {
		return false, err
	}
	if err := errors.Join(s.removeLaterCheckpoints(ctx), live.Remove(ctx, live.idPath(state.ID))); err != nil {
		return false, err
	}
	for _, t := range tables.All {
		if s.chosen[t.Name] == nil {
			continue
		}
		progress(t.Name)
		if err := s.adoptTable(ctx, t, adoption); err != nil {
			return false, fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	if state, err = live.Head(ctx); err != nil {
		return false, err
	}
	return true, live.Label(ctx, state.ID)
}

// checkNotLinked fails if symbolic links lead from the supposed copy to the original.
func (s *Survey) checkNotLinked() error {
	for _, v := range s.versions {
		path, local := LocalPath(v.location())
		if !local || samePlace(v.location(), v.newest.Location()) {
			continue
		}
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return err
		}
		if samePlace(target, v.newest.Location()) {
			return fmt.Errorf("%s is a link to %s, and no copy: use the lake under its own path, or copy its files", v.location(), target)
		}
	}
	return nil
}

// mark makes the chosen version of the last table its newest one. That locks out exporters, and a later survey finds the
// same state.
func (s *Survey) mark(ctx context.Context, adoption string) error {
	last := s.chosen[tables.TermsTable.Name]
	properties := maps.Clone(last.Properties())
	properties[adoptingProperty] = adoption
	metadata, err := edited(last.Metadata(), map[string]any{"properties": properties})
	if err != nil {
		return err
	}
	return s.publish(ctx, tables.TermsTable, metadata)
}

func (s *Survey) removeLaterCheckpoints(ctx context.Context) error {
	l := s.Lake()
	globalSeqs, err := l.Checkpoints(ctx)
	for _, globalSeq := range globalSeqs {
		if globalSeq > s.Through {
			err = errors.Join(err, l.Remove(ctx, l.CheckpointPath(globalSeq)))
		}
	}
	return err
}

// adoptTable gives a table a version with one snapshot, which names its data files where they are now.
func (s *Survey) adoptTable(ctx context.Context, t *tables.Table, adoption string) error {
	empty, err := s.emptied(t, adoption)
	if err != nil {
		return err
	}
	next, err := beginSnapshot(ctx, empty, metadataDir(empty.Location()))
	if err != nil {
		return err
	}
	metadata, err := s.adoptFiles(ctx, t, next)
	if err != nil {
		next.discard()
		return err
	}
	return s.publish(ctx, t, metadata)
}

// adoptFiles adds the surveyed files of a table to its first snapshot, and returns the metadata with that snapshot.
func (s *Survey) adoptFiles(ctx context.Context, t *tables.Table, next *nextSnapshot) (table.Metadata, error) {
	l, empty := s.Lake(), next.of
	surveyed, err := l.Table(ctx, t)
	if err != nil {
		return nil, err
	}
	var manifests []iceberg.ManifestFile
	from := copyFS{from: l.open(ctx), root: l.root, table: t.Name, original: s.chosen[t.Name].Location()}
	if current := surveyed.CurrentSnapshot(); current != nil {
		if manifests, err = manifestsOf(current, from); err != nil {
			return nil, err
		}
	}
	for _, m := range slices.DeleteFunc(manifests, func(m iceberg.ManifestFile) bool { return !hasData(m) }) {
		err := eachEntry(ctx, from, m, func(e iceberg.ManifestEntry) (err error) {
			f := fileOf(surveyed, e.DataFile())
			if f.First > s.Through {
				return nil
			}
			if f.Path, err = from.rebase(f.Path); err != nil {
				return err
			}
			if f.Last > s.Through || f.Highest(tables.FinishedColumn) > s.Through {
				f, err = l.shorten(ctx, t, empty, f, s.Through)
			} else {
				f.data, err = renamed(empty, f.data, f.Path)
			}
			if err != nil {
				return err
			}
			return next.add(f.data)
		})
		if err != nil {
			return nil, err
		}
	}
	if next.added.files == 0 {
		return empty.Metadata(), nil
	}
	updates, err := next.finish(table.OpAppend, iceberg.Properties{throughProperty: empty.Properties()[throughProperty]}, nil)
	if err != nil {
		return nil, err
	}
	return table.UpdateTableMetadata(empty.Metadata(), updates, "")
}

// emptied returns a table in the lake's present place, without anything that names a file. Its new UUID fails every commit that
// was prepared before.
func (s *Survey) emptied(t *tables.Table, adoption string) (*table.Table, error) {
	old, err := lowered(s.chosen[t.Name], s.chosen[tables.TermsTable.Name])
	if err != nil {
		return nil, err
	}
	properties := maps.Clone(old.Properties())
	properties[adoptionProperty] = adoption
	for _, key := range []string{adoptingProperty, idProperty, table.WriteDataPathKey, table.WriteMetadataPathKey} {
		delete(properties, key)
	}
	keepsID := s.keepsID || samePlace(old.Location(), s.catalog.tableRoot(ID(t)))
	if t == tables.TermsTable && keepsID {
		properties[idProperty] = LakeID(old)
	}
	metadata, err := edited(old.Metadata(), map[string]any{
		"location": s.catalog.tableRoot(ID(t)), "table-uuid": uuid.New().String(), "properties": properties,
		"current-snapshot-id": nil, "snapshots": nil, "refs": nil, "snapshot-log": nil, "metadata-log": nil,
		"statistics": nil, "partition-statistics": nil,
	})
	if err != nil {
		return nil, err
	}
	return table.New(ID(t), metadata, "", s.catalog.fsOf, nil), nil
}

// renamed returns the entry of a table's data file with another path.
func renamed(t *table.Table, d iceberg.DataFile, path string) (iceberg.DataFile, error) {
	spec := t.Metadata().PartitionSpecByID(int(d.SpecID()))
	if spec == nil {
		return nil, fmt.Errorf("%s: the table lacks its partition spec %d", path, d.SpecID())
	}
	b, err := iceberg.NewDataFileBuilder(*spec, d.ContentType(), path, d.FileFormat(), d.Partition(), nil, nil, d.Count(), d.FileSizeBytes())
	if err != nil {
		return nil, err
	}
	return b.ColumnSizes(d.ColumnSizes()).ValueCounts(d.ValueCounts()).NullValueCounts(d.NullValueCounts()).NaNValueCounts(d.NaNValueCounts()).
		LowerBoundValues(d.LowerBoundValues()).UpperBoundValues(d.UpperBoundValues()).SplitOffsets(d.SplitOffsets()).Build(), nil
}

// publish creates the version after the newest one that the survey knows.
func (s *Survey) publish(ctx context.Context, t *tables.Table, metadata table.Metadata) error {
	v := s.versions[t.Name]
	next := versionFile{number: v.files[0].number + 1}
	next.path = s.catalog.versionPath(ID(t), next.number)
	text, err := versionText(metadata, next.path)
	if err != nil {
		return err
	}
	io := s.catalog.open(ctx)
	highest, err := s.catalog.listed(io, ID(t)) // after a long verification, that version may have come and gone
	if err == nil && highest < next.number {
		err = s.catalog.createVersion(io, next.path, text)
	}
	if highest >= next.number || errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s has changed meanwhile: stop the exporter and whatever copies to this lake, and adopt it again", v.location())
	}
	if err != nil {
		return err
	}
	v.files = []versionFile{next}
	return s.renewHint(ctx, v)
}

// renewHint makes the hint name the newest version. It removes the old hint first, which may be a hard link to the original's.
func (s *Survey) renewHint(ctx context.Context, v *tableVersions) error {
	hint := s.catalog.hintPath(v.id())
	if err := s.Lake().Remove(ctx, hint); err != nil {
		return err
	}
	return s.catalog.open(ctx).WriteFile(hint, []byte(strconv.Itoa(v.files[0].number)))
}
