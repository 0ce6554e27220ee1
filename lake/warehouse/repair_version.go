package warehouse

// If a table's newest version is lost, a repair goes on from the one before it. That version still has all files of its current
// snapshot, because a sweep removes a replaced file only after a further commit has expired the snapshot.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

// ErrNoVersion means that a table has no version that can be read.
var ErrNoVersion = errors.New("the table has no version left")

// load sets Table, Has and Needs.
func (r *Repair) load(ctx context.Context) (err error) {
	var last *table.Table
	if r.of != tables.TermsTable {
		if last, err = r.lake.Table(ctx, tables.TermsTable); err != nil {
			return err
		}
	}
	r.Table, err = r.lake.Table(ctx, r.of)
	if own, is := r.lake.Catalog.(*ownCatalog); is && isTear(err) {
		r.lostVersion = true
		r.Table, r.catalog, err = own.lastReadable(ctx, ID(r.of))
	}
	if err != nil {
		return err
	}
	if r.Table == nil {
		return ErrNoVersion
	}
	if err := CheckLive(ctx, r.Table); err != nil {
		return err
	}
	if r.Has, err = TableState(r.Table); err != nil {
		return err
	}
	switch {
	case last != nil && r.lostVersion && Adoption(r.Table) != Adoption(last) && r.Has.Through > 0:
		return errors.New("the version before it is from before an adoption")
	case last != nil:
		r.Needs, err = markOf(last, r.of)
	case r.lostVersion:
		r.Needs, err = r.lake.furthest(ctx)
	}
	return err
}

// furthest returns how far the last table can have been: as far as any other.
func (l *Lake) furthest(ctx context.Context) (furthest uint64, err error) {
	others, err := l.otherTables(ctx)
	if err != nil {
		return 0, err
	}
	for _, t := range others {
		through, err := Through(t)
		if err != nil {
			return 0, err
		}
		furthest = max(furthest, through)
	}
	return furthest, nil
}

// lastReadable returns the newest version that is sound. A commit through the returned catalog comes after the damaged ones.
// If a table has only a damaged first version, which never has rows, that is removed.
func (c *ownCatalog) lastReadable(ctx context.Context, id table.Identifier) (*table.Table, table.CatalogIO, error) {
	io := c.open(ctx)
	versions, err := c.versions(io, id)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(versions)
	for _, version := range slices.Backward(versions) {
		location := c.versionPath(id, version)
		text, err := io.ReadFile(location)
		if err != nil {
			return nil, nil, err
		}
		metadata, err := parseMetadata(io, text, location)
		isAsWritten := lakehead.HasSeal(text) && lakehead.CheckVersion(text, location) == nil // perhaps by a later release
		isDamaged := isTear(err) && !isAsWritten
		if err != nil && !isDamaged {
			return nil, nil, err
		}
		if err == nil {
			next := successor{c, metadata, location, slices.Max(versions) + 1}
			t := table.New(id, metadata, location, c.fsOf, next)
			return t, next, c.checkOwn(t)
		}
	}
	if !slices.Equal(versions, []int{1}) {
		return nil, nil, fmt.Errorf("no version in %s/metadata can be read", c.tableRoot(id))
	}
	return nil, nil, io.Remove(c.versionPath(id, 1))
}

// successor commits one version of a table, which follows an earlier one than its number says.
type successor struct {
	*ownCatalog
	before   table.Metadata
	location string // of before
	version  int
}

// CommitTable needs no requirements: it fails if anybody has committed since before was read.
func (c successor) CommitTable(ctx context.Context, id table.Identifier, _ []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	next, err := table.UpdateTableMetadata(c.before, updates, c.location)
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrInvalidCommit, err)
	}
	next, location, err := c.write(ctx, id, next, c.version)
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w: another writer made %s", table.ErrCommitFailed, location)
	}
	return next, location, err
}
