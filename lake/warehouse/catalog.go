package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

// versionsKept is how many versions of a table's metadata are kept.
const versionsKept = 200

const hintName = "version-hint.text"

// ownCatalog finds and commits tables by their files alone. It is safe for concurrent
// use, also by several processes.
type ownCatalog struct {
	files
	probed atomic.Bool            // checkStorage has passed
	recent atomic.Pointer[Survey] // see surveyed
	log    *slog.Logger           // may be nil
	parsed sync.Map               // *parsedVersion by the table's root
}

// parsedVersion is the version of a table that was loaded last. Parsing costs far more than reading, and grows with the
// number of snapshots.
type parsedVersion struct {
	location string
	text     []byte
	metadata table.Metadata
}

var versionName = regexp.MustCompile(`^v(\d+)\.metadata\.json$`)

func (f *files) tableRoot(id table.Identifier) string {
	return f.root + "/" + strings.Join(id, "/")
}

func (c *ownCatalog) versionPath(id table.Identifier, version int) string {
	return fmt.Sprintf("%s/metadata/v%d.metadata.json", c.tableRoot(id), version)
}

func (c *ownCatalog) hintPath(id table.Identifier) string {
	return c.tableRoot(id) + "/metadata/" + hintName
}

// hintIn returns the version that the hint of the table at a location names, or 0.
func hintIn(io fullIO, location string) (version int) {
	if hint, err := io.ReadFile(metadataDir(location) + hintName); err == nil {
		version, _ = strconv.Atoi(strings.TrimSpace(string(hint)))
	}
	return version
}

// newest returns the highest version of the table's metadata and its text, or the error of whyAbsent. Each request to a bucket
// takes a round trip, so it makes few while the hint is right.
func (c *ownCatalog) newest(io fullIO, id table.Identifier, hinted int) (version int, text []byte, err error) {
	if hinted > 0 {
		version, text, err = c.readFrom(io, id, hinted)
		if !errors.Is(err, fs.ErrNotExist) {
			return version, text, err
		}
	}
	names, err := io.list(c.tableRoot(id)+"/metadata", "")
	if err != nil {
		return 0, nil, err
	}
	versions := versionsIn(names)
	if len(versions) == 0 {
		return 0, nil, whyAbsent(names)
	}
	return c.readFrom(io, id, slices.Max(versions))
}

// readFrom reads the last of the versions that follow first without a gap. If first is gone, the error wraps fs.ErrNotExist.
func (c *ownCatalog) readFrom(io fullIO, id table.Identifier, first int) (version int, text []byte, err error) {
	for version = first; ; version++ {
		more, err := exists(io, c.versionPath(id, version+1))
		if err != nil {
			return 0, nil, err
		}
		if !more {
			break
		}
	}
	if version > first { // a power failure may have brought back some removed versions
		if _, err := io.Stat(c.versionPath(id, first)); err != nil {
			return 0, nil, err
		}
	}
	text, err = io.ReadFile(c.versionPath(id, version))
	return version, text, err
}

func exists(io fullIO, name string) (bool, error) {
	_, err := io.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// listed returns the highest version that a listing shows.
func (c *ownCatalog) listed(io fullIO, id table.Identifier) (highest int, err error) {
	versions, err := c.versions(io, id)
	for _, v := range versions {
		highest = max(highest, v)
	}
	return highest, err
}

func (c *ownCatalog) versions(io fullIO, id table.Identifier) (versions []int, err error) {
	names, err := io.list(c.tableRoot(id)+"/metadata", "v")
	return versionsIn(names), err
}

func versionsIn(names []string) (versions []int) {
	for _, name := range names {
		if m := versionName.FindStringSubmatch(name); m != nil {
			v, _ := strconv.Atoi(m[1])
			versions = append(versions, v)
		}
	}
	return versions
}

// LoadTable returns the newest version of the table, or in a copy the surveyed one. If the table does not exist, the
// error wraps catalog.ErrNoSuchTable.
func (c *ownCatalog) LoadTable(ctx context.Context, id table.Identifier) (*table.Table, error) {
	t, _, err := c.load(ctx, id)
	if !errors.Is(err, ErrMoved) && !errors.Is(err, errUnreadable) {
		return t, err
	}
	s, surveyErr := c.surveyed(ctx)
	if surveyErr != nil {
		return nil, surveyErr
	}
	if !s.IsCopy { // a live lake never falls back to an older version
		return nil, err
	}
	return surveyCatalog{s}.LoadTable(ctx, id)
}

func (c *ownCatalog) load(ctx context.Context, id table.Identifier) (*table.Table, int, error) {
	io := c.open(ctx)
	hinted := hintIn(io, c.tableRoot(id))
	version, text, err := c.newest(io, id, hinted)
	if err != nil {
		return nil, 0, fmt.Errorf("table %s: %w", c.tableRoot(id), err)
	}
	location := c.versionPath(id, version)
	metadata, err := c.parse(io, id, text, location)
	if err != nil {
		return nil, 0, err
	}
	t := c.made(id, metadata, location)
	if err := c.checkOwn(t); err != nil {
		return nil, 0, err
	}
	if version < hinted { // the hint is written after its version
		return nil, 0, Damage{Path: c.versionPath(id, hinted), Missing: true}
	}
	return t, version, nil
}

// whyAbsent returns the error for a table without a version. If a REST catalog has written metadata there, a new table must not
// take its place: a sweep would remove its files.
func whyAbsent(names []string) error {
	if slices.ContainsFunc(names, func(name string) bool { return anyVersionName.MatchString(name) && !versionName.MatchString(name) }) {
		return ErrMoved
	}
	return catalog.ErrNoSuchTable
}

// checkOwn returns ErrMoved unless this catalog may continue a version of a table.
func (c *ownCatalog) checkOwn(t *table.Table) error {
	here := c.tableRoot(t.Identifier())
	isHere := c.original != "" || samePlace(t.Location(), here)
	if !isHere || t.Properties()[adoptingProperty] != "" || !versionName.MatchString(path.Base(t.MetadataLocation())) {
		return fmt.Errorf("table %s: %w", here, ErrMoved)
	}
	return nil
}

// parse is parseMetadata, but does not parse a table's text again while it stays the same.
func (c *ownCatalog) parse(io fullIO, id table.Identifier, text []byte, location string) (table.Metadata, error) {
	known, _ := c.parsed.Load(c.tableRoot(id))
	if v, ok := known.(*parsedVersion); ok && v.location == location && bytes.Equal(v.text, text) && !isAhead(v.metadata) {
		return v.metadata, nil
	}
	metadata, err := parseMetadata(io, text, location)
	if err == nil {
		c.parsed.Store(c.tableRoot(id), &parsedVersion{location, text, metadata})
	}
	return metadata, err
}

func readMetadata(io fullIO, location string) (table.Metadata, error) {
	text, err := io.ReadFile(location)
	if err != nil {
		return nil, err
	}
	return parseMetadata(io, text, location)
}

func isAhead(m table.Metadata) bool {
	return time.Until(time.UnixMilli(m.LastUpdatedMillis())) > aheadMax
}

func parseMetadata(io fullIO, text []byte, location string) (table.Metadata, error) {
	if err := lakehead.CheckVersion(text, location); err != nil {
		return nil, unreadable(location, err)
	}
	metadata, err := table.ParseMetadataBytes(text)
	if err == nil && isAhead(metadata) {
		metadata, err = table.ParseMetadataBytes(notAfter(text, time.Now()))
	}
	if err != nil {
		return nil, unreadable(location, err)
	}
	if lakehead.HasSeal(text) {
		return metadata, nil
	}
	return metadata, checkPlace(io, location, metadata)
}

// aheadMax is how far a table's last change may lie in the future. Beyond that, Iceberg rejects every commit.
const aheadMax = time.Minute

var timeField = regexp.MustCompile(`"(timestamp|last-updated)-ms":\s*\d+`)

// notAfter lowers all times in a table's metadata to at most now. That undoes the effect of a writer whose clock was
// ahead, and the next commit stores the result. No rows depend on these times: sequence numbers order the snapshots.
func notAfter(metadata []byte, now time.Time) []byte {
	return timeField.ReplaceAllFunc(metadata, func(field []byte) []byte {
		key, value, _ := strings.Cut(string(field), ":")
		ms, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // the metadata has been parsed before
		return fmt.Appendf(nil, "%s:%d", key, min(ms, now.UnixMilli()))
	})
}

func (c *ownCatalog) made(id table.Identifier, metadata table.Metadata, location string) *table.Table {
	return table.New(id, metadata, location, c.fsOf, c)
}

// CreateTable creates a table. If it exists, the error wraps
// catalog.ErrTableAlreadyExists.
func (c *ownCatalog) CreateTable(ctx context.Context, id table.Identifier, schema *iceberg.Schema, options ...catalog.CreateTableOpt) (*table.Table, error) {
	var config catalog.CreateTableCfg
	for _, o := range options {
		o(&config)
	}
	metadata, err := table.NewMetadata(schema, config.PartitionSpec, config.SortOrder, c.tableRoot(id), config.Properties)
	if err != nil {
		return nil, err
	}
	metadata, location, err := c.write(ctx, id, metadata, 1)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("table %s: %w", c.tableRoot(id), catalog.ErrTableAlreadyExists)
	}
	if err != nil {
		return nil, err
	}
	return c.made(id, metadata, location), nil
}

// checkStorage returns an error if the storage ignores If-None-Match and overwrites an
// existing file. Two writers could both commit there. The test file stays for later
// checks. Each process checks before its first commit, because the storage may have changed since the lake was made.
func (c *ownCatalog) checkStorage(io fullIO) error {
	if c.probed.Load() {
		return nil
	}
	name := c.root + "/conditional-write-check"
	for range 2 {
		err := io.createNew(name, []byte(uuid.New().String()))
		if errors.Is(err, fs.ErrExist) {
			c.probed.Store(true)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("lake %s: the storage ignores If-None-Match, and two exporters could lose records; use storage with conditional writes", c.root)
}

// Check validates a commit. It gets the table before and after the commit. An error rejects the commit.
type Check func(before, after *table.Table) error

// ErrInvalidCommit means that the updates of a commit cannot be applied to the table.
var ErrInvalidCommit = errors.New("invalid commit")

// CommitTable creates the next version of the table. If another writer was first, or a
// requirement is not met, the error wraps table.ErrCommitFailed. After any other error
// the version may exist, or may still appear.
func (c *ownCatalog) CommitTable(ctx context.Context, id table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	return c.commit(ctx, id, requirements, updates, func(_, _ *table.Table) error { return nil })
}

func (c *ownCatalog) commit(ctx context.Context, id table.Identifier, requirements []table.Requirement, updates []table.Update, check Check) (table.Metadata, string, error) {
	current, version, err := c.load(ctx, id)
	if err != nil {
		return nil, "", err
	}
	for _, r := range requirements {
		if err := r.Validate(current.Metadata()); err != nil {
			return nil, "", fmt.Errorf("%w: %w", table.ErrCommitFailed, err)
		}
	}
	next, err := table.UpdateTableMetadata(current.Metadata(), updates, current.MetadataLocation())
	if err == nil {
		next, err = keepLog(current.Metadata(), next, updates)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrInvalidCommit, err)
	}
	if !samePlace(next.Location(), current.Location()) {
		return nil, "", fmt.Errorf("%w: the location of table %s can not change", ErrInvalidCommit, c.tableRoot(id))
	}
	after := c.made(id, next, c.versionPath(id, version+1))
	if err := keepsThrough(current, after); err != nil {
		return nil, "", err
	}
	if lacksSchemaOfSnapshot(next) {
		return nil, "", fmt.Errorf("%w: another writer has widened %s", table.ErrCommitFailed, c.tableRoot(id))
	}
	if err := check(current, after); err != nil {
		return nil, "", err
	}
	if next, err = keepGuard(current.Metadata(), next); err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrInvalidCommit, err)
	}
	next, location, err := c.write(ctx, id, next, version+1)
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w: another writer made %s", table.ErrCommitFailed, location)
	}
	return next, location, err
}

// keepsThrough rejects a commit that lowers the number up to which the table is complete.
// The snapshot check does not catch this: a commit without rows creates no snapshot.
func keepsThrough(before, after *table.Table) error {
	was, err := Through(before)
	if err != nil {
		return err
	}
	is, err := Through(after)
	if err == nil && is < was {
		err = fmt.Errorf("%w: another writer has completed %s up to %d, which is after %d", table.ErrCommitFailed, before.Location(), was, is)
	}
	return err
}

// write writes a version of the table's metadata if that version does not exist. It returns the metadata as a load would:
// in iceberg-go a new snapshot points into its transaction, and so would keep all earlier versions in memory.
func (c *ownCatalog) write(ctx context.Context, id table.Identifier, metadata table.Metadata, version int) (stored table.Metadata, location string, err error) {
	io := c.open(ctx)
	location = c.versionPath(id, version)
	text, err := versionText(metadata, location)
	if err == nil {
		stored, err = c.parse(io, id, text, location)
	}
	if err == nil {
		err = c.createVersion(io, location, text)
	}
	if err != nil {
		return nil, location, err
	}
	if version == 1 {
		err = c.checkFirst(io, id)
	} else {
		err = c.checkFollows(io, id, version)
	}
	if err != nil {
		return nil, location, err
	}
	_ = io.WriteFile(c.hintPath(id), []byte(strconv.Itoa(version))) // an older hint, or none, does no harm
	if version%versionsKept == 0 {
		c.trim(io, id, version-versionsKept)
	}
	return stored, location, nil
}

func (c *ownCatalog) createVersion(io fullIO, location string, text []byte) error {
	if err := c.checkStorage(io); err != nil {
		return err
	}
	return io.createNew(location, text)
}

// checkFirst returns fs.ErrExist if a new first version has taken the place of a trimmed one. Its writer was paused
// while another one created the table and filled it.
func (c *ownCatalog) checkFirst(io fullIO, id table.Identifier) error {
	highest, err := c.listed(io, id)
	if err != nil || highest <= versionsKept {
		return err
	}
	_ = io.Remove(c.versionPath(id, 1)) // or else the next trim removes it
	return fs.ErrExist
}

// checkFollows fails if the version before a new one is gone. The writer may have been paused before it created the
// version, or afterwards, so nobody knows whether the commit counts. The version is removed only if a listing proves it
// obsolete in both cases.
func (c *ownCatalog) checkFollows(io fullIO, id table.Identifier, version int) error {
	if before, err := exists(io, c.versionPath(id, version-1)); before || err != nil {
		return err
	}
	if highest, err := c.listed(io, id); err == nil && highest >= version-1+versionsKept {
		_ = io.Remove(c.versionPath(id, version)) // or else the next trim removes it
	}
	return fmt.Errorf("it is unknown whether %s was committed: the version before it is gone", c.versionPath(id, version))
}

// trim removes the versions up to upTo, in ascending order. The next call removes what
// this one leaves after an error.
func (c *ownCatalog) trim(io fullIO, id table.Identifier, upTo int) {
	versions, err := c.versions(io, id)
	if err != nil {
		return
	}
	slices.Sort(versions)
	for _, v := range versions {
		if v > upTo || io.Remove(c.versionPath(id, v)) != nil {
			return
		}
	}
}
