package warehouse

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// copyingMax is how long taking a copy is assumed to last at most. If older commits lack files, that is damage.
const copyingMax = 24 * time.Hour

// Survey is the newest state that the files of a lake hold completely. If there is no such state, it has the newest version
// of each table, and reading them reports the damage.
type Survey struct {
	// IsCopy says that the lake must be adopted before it takes records.
	IsCopy bool
	// Through is the global sequence number up to which the state has all records. Claimed is the number that the newest
	// metadata states.
	Through, Claimed uint64
	// Torn, if set, says why the state is not the one of the newest metadata.
	Torn error

	managed  *Lake // set instead of the following fields if a REST catalog manages the lake
	catalog  *ownCatalog
	keepsID  bool // see Relocate
	made     time.Time
	versions map[string]*tableVersions // by the table's name
	chosen   map[string]*table.Table   // as stored, with the original's location
}

// Survey examines the lake's metadata, and the sizes of its data files. It also suits a live lake, and a copy that was put in
// its original's place. A lake that a REST catalog manages is live and never torn, and its survey only leads to that lake.
// The data files in damaged count as missing.
func (l *Lake) Survey(ctx context.Context, damaged ...Damage) (*Survey, error) {
	c, ok := l.Catalog.(*ownCatalog)
	if !ok {
		through, err := l.Complete(ctx)
		return &Survey{Through: through, Claimed: through, managed: l}, err
	}
	return c.survey(ctx, damaged)
}

func anyVersion(*table.Table) bool { return true }

func (c *ownCatalog) survey(ctx context.Context, damaged []Damage) (*Survey, error) {
	s := &Survey{catalog: c, versions: make(map[string]*tableVersions), chosen: make(map[string]*table.Table)}
	var since time.Time
	for _, t := range slices.Backward(tables.All) { // in a live lake, no table is then behind the last one
		v, err := listVersions(copyFS{from: c.open(ctx), root: c.root, table: t.Name}, damaged)
		if err != nil {
			return nil, err
		}
		if v == nil {
			continue
		}
		if t == tables.TermsTable {
			since = v.lastChange().Add(-copyingMax)
		}
		whole, err := v.whole(since, anyVersion)
		if err != nil {
			return nil, err
		}
		s.versions[t.Name], s.chosen[t.Name] = v, cmp.Or(whole, v.newest)
		s.IsCopy = s.IsCopy || c.checkOwn(v.newest) != nil
		if whole != nil {
			s.Torn = cmp.Or(s.Torn, v.tear)
		}
	}
	err := s.align(since)
	s.made = time.Now()
	return s, err
}

// align makes the last table state no more than the others have. A copy takes each table at another time.
func (s *Survey) align(since time.Time) (err error) {
	name := tables.TermsTable.Name
	v := s.versions[name]
	if v == nil {
		return nil
	}
	if s.Claimed, err = Through(v.newest); err != nil {
		return err
	}
	if behind := s.furthestBehind(s.chosen[name]); behind != "" {
		if s.chosen[behind] == nil {
			s.Torn = fmt.Errorf("table %s is missing", behind)
		}
		s.Torn = cmp.Or(s.Torn, fmt.Errorf("table %s is older than table %s", behind, name))
		earlier, err := v.whole(since, func(t *table.Table) bool { return s.furthestBehind(t) == "" })
		if err == nil && earlier == nil { // the exporter had removed those versions by then
			earlier, err = lowered(s.chosen[name], s.chosen[behind])
		}
		if err != nil {
			return err
		}
		s.chosen[name] = earlier
	}
	if s.Through, err = Through(s.chosen[name]); s.Through == 0 {
		for name, v := range s.versions {
			s.chosen[name] = v.newest
		}
		s.Through, s.Torn = s.Claimed, nil
	}
	return err
}

// furthestBehind names the table that ends first among those that lack rows which last requires; "" if there is none.
func (s *Survey) furthestBehind(last *table.Table) (name string) {
	var least uint64
	for _, t := range tables.All {
		has, _ := Through(s.chosen[t.Name]) // Contents reports malformed numbers
		wanted, _ := parseMark(last.Properties()[eachProperty+t.Name])
		if has < wanted && (name == "" || has < least) {
			name, least = t.Name, has
		}
	}
	return name
}

// lowered returns t with properties that state no more than those of limit. It returns nil if limit is nil.
func lowered(t, limit *table.Table) (*table.Table, error) {
	through, err := Through(limit)
	if limit == nil || err != nil {
		return nil, err
	}
	properties := maps.Clone(t.Properties())
	for key, value := range t.Properties() {
		if n, _ := parseMark(value); strings.HasPrefix(key, throughProperty) && n > through {
			properties[key], properties[lastProperty] = strconv.FormatUint(through, 10), limit.Properties()[lastProperty]
		}
	}
	metadata, err := edited(t.Metadata(), map[string]any{"properties": properties})
	if err != nil {
		return nil, err
	}
	return table.New(t.Identifier(), metadata, t.MetadataLocation(), nil, nil), nil
}

// edited returns metadata in which some fields are replaced. A nil value removes its field.
func edited(metadata table.Metadata, changes map[string]any) (table.Metadata, error) {
	var fields map[string]json.RawMessage
	text, err := json.Marshal(metadata)
	if err == nil {
		err = json.Unmarshal(text, &fields)
	}
	if err != nil {
		return nil, err
	}
	for key, value := range changes {
		if value == nil {
			delete(fields, key)
		} else if fields[key], err = json.Marshal(value); err != nil {
			return nil, err
		}
	}
	if text, err = json.Marshal(fields); err != nil {
		return nil, err
	}
	return table.ParseMetadataBytes(text)
}

// Lake returns the surveyed state as a lake whose tables never change, unless a REST catalog manages them.
func (s *Survey) Lake() *Lake {
	if s.managed != nil {
		return s.managed
	}
	return &Lake{files: s.catalog.files, Catalog: surveyCatalog{s}}
}

type surveyCatalog struct{ *Survey }

func (c surveyCatalog) LoadTable(_ context.Context, id table.Identifier) (*table.Table, error) {
	name, location := catalog.TableNameFromIdent(id), c.catalog.tableRoot(id)
	t := c.chosen[name]
	if t == nil {
		return nil, fmt.Errorf("table %s: %w", location, catalog.ErrNoSuchTable)
	}
	metadata, err := edited(t.Metadata(), map[string]any{"location": location})
	if err != nil {
		return nil, err
	}
	return table.New(id, metadata, t.MetadataLocation(), func(ctx context.Context) (iceio.IO, error) {
		return copyFS{from: c.catalog.open(ctx), root: c.catalog.root, table: name, original: t.Location(), through: c.Through, torn: c.Torn}, nil
	}, c), nil
}

func (surveyCatalog) CommitTable(context.Context, table.Identifier, []table.Requirement, []table.Update) (table.Metadata, string, error) {
	return nil, "", ErrMoved
}

func (surveyCatalog) CreateTable(context.Context, table.Identifier, *iceberg.Schema, ...catalog.CreateTableOpt) (*table.Table, error) {
	return nil, ErrMoved
}
