package warehouse

import (
	"encoding/binary"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// columns is a table's schema, for quick questions. The files of a listing share it.
type columns struct {
	table    *tables.Table // nil if this release does not know it
	byName   map[string]int
	byID     map[int]int
	all      []column
	unknown  []string // the columns that this release does not write
	refilled []string // see tables.Table.Refilled
}

type column struct {
	id   int
	kind boundKind
}

// boundKind says how a column's bounds are encoded.
type boundKind uint8

const (
	noBounds boundKind = iota // nobody asks for them
	textBounds
	boolBounds
	int32Bounds
	int64Bounds
)

func columnsOf(t *tables.Table, schema *iceberg.Schema) *columns {
	c := &columns{table: t, byName: make(map[string]int), byID: make(map[int]int)}
	if t != nil {
		c.refilled = t.Refilled()
	}
	for i, f := range asInFiles(schema).Fields() {
		c.byName[f.Name], c.byID[f.ID] = i, i
		c.all = append(c.all, column{f.ID, boundKindOf(f.Type)})
		if t != nil && !t.Has(f.Name) {
			c.unknown = append(c.unknown, f.Name)
		}
	}
	return c
}

func boundKindOf(t iceberg.Type) boundKind {
	switch t.(type) {
	case iceberg.StringType:
		return textBounds
	case iceberg.BooleanType:
		return boolBounds
	case iceberg.Int32Type, iceberg.DateType:
		return int32Bounds
	case iceberg.Int64Type, iceberg.TimestampTzType:
		return int64Bounds
	}
	return noBounds
}

// fits reports whether a bound has the length of its kind.
func (k boundKind) fits(bound string) bool {
	switch k {
	case textBounds:
		return bound != ""
	case boolBounds:
		return len(bound) == 1
	case int32Bounds:
		return len(bound) == 4
	case int64Bounds:
		return len(bound) == 8
	}
	return false
}

// number decodes a bound that fits its kind, and is no text.
func (k boundKind) number(bound string) int64 {
	switch k {
	case boolBounds:
		return int64(bound[0])
	case int32Bounds:
		return int64(int32(binary.LittleEndian.Uint32([]byte(bound))))
	}
	return int64(binary.LittleEndian.Uint64([]byte(bound)))
}

func (k boundKind) less(a, b string) bool {
	if k == textBounds {
		return a < b
	}
	return k.number(a) < k.number(b)
}

// extent is what a manifest says of one column of a file.
type extent struct {
	nulls     int64  // unknownNulls if it does not say
	low, high string // both empty if it does not say
}

const unknownNulls = -1

func (e extent) isStored() bool { return e.nulls != unknownNulls || e.low != "" }

// stats has the extents of a file, in the order of its columns. The library's maps would take thirty times the memory.
// Each is 8 bytes for the nulls, and both bounds with a byte for their length before them.
type stats string

const boundBytesMax = 255

func packStats(c *columns, extents []extent) stats {
	packed := make([]byte, 0, 1024)
	for i, e := range extents {
		kind := c.all[i].kind
		if !kind.fits(e.low) || !kind.fits(e.high) || max(len(e.low), len(e.high)) > boundBytesMax {
			e.low, e.high = "", ""
		}
		packed = binary.LittleEndian.AppendUint64(packed, uint64(e.nulls))
		packed = append(append(packed, byte(len(e.low))), e.low...)
		packed = append(append(packed, byte(len(e.high))), e.high...)
	}
	return stats(packed)
}

// next returns the first extent, and the others.
func (s stats) next() (extent, stats) {
	lowEnd := 9 + int(s[8])
	highEnd := lowEnd + 1 + int(s[lowEnd])
	return extent{int64Bounds.number(string(s[:8])), string(s[9:lowEnd]), string(s[lowEnd+1 : highEnd])}, s[highEnd:]
}

// extent returns what is known of a column. exists says whether the table has it.
func (f *File) extent(column string) (e extent, kind boundKind, exists bool) {
	at := 0
	if f.columns != nil {
		at, exists = f.columns.byName[column]
	}
	if !exists {
		return extent{nulls: unknownNulls}, noBounds, false
	}
	for rest, i := f.stats, 0; i <= at; i++ {
		e, rest = rest.next()
	}
	return e, f.columns.all[at].kind, true
}

// Range returns what the manifest says of the lowest and highest value in a column of integers, booleans (0 or 1), dates (days since 1970)
// or times (microseconds since 1970).
func (f *File) Range(column string) (low, high int64, known bool) {
	e, kind, _ := f.extent(column)
	if kind == textBounds || e.low == "" {
		return 0, 0, false
	}
	return kind.number(e.low), kind.number(e.high), true
}

// TextRange is Range for a column of text. The bounds need not occur in the column.
func (f *File) TextRange(column string) (low, high string, known bool) {
	e, kind, _ := f.extent(column)
	if kind != textBounds {
		return "", "", false
	}
	return e.low, e.high, e.low != ""
}

// MayHave reports whether a text lies within the bounds of a column.
func (f *File) MayHave(column, text string) bool {
	low, high, known := f.TextRange(column)
	return !known || low <= text && text <= high
}

// Highest returns the maximum of an integer column, or 0 if it is not known.
func (f *File) Highest(column string) uint64 {
	if e, kind, _ := f.extent(column); kind == int64Bounds && e.high != "" {
		return uint64(kind.number(e.high))
	}
	return 0
}

// AllNull reports whether the manifest says that a column is null in every row.
func (f *File) AllNull(column string) bool {
	e, _, exists := f.extent(column)
	return exists && max(e.nulls, 0) == f.Rows
}

// values returns in how many rows a column is not null, as far as the manifest says.
func (f *File) values(column string) int64 {
	if e, _, _ := f.extent(column); e.nulls != unknownNulls {
		return f.Rows - e.nulls
	}
	return 0
}

// HasNulls reports whether a column may be null in some row. It is false if the table has no such column.
func (f *File) HasNulls(column string) bool {
	e, _, exists := f.extent(column)
	return exists && e.nulls != 0
}

// Stores reports whether the manifest shows that a file has a column. A file lacks those that were added after it was written.
func (f *File) Stores(column string) bool {
	e, _, _ := f.extent(column)
	return e.isStored()
}

// HasColumnsOf reports whether the manifests show the same columns in two files of one listing.
func (f *File) HasColumnsOf(other *File) bool {
	for ours, theirs := f.stats, other.stats; ours != "" && theirs != ""; {
		var a, b extent
		a, ours = ours.next()
		b, theirs = theirs.next()
		if a.isStored() != b.isStored() {
			return false
		}
	}
	return true
}

// IsNewer reports whether a file has values in a column that this release does not know. Writing its rows again would drop them.
func (f *File) IsNewer() bool {
	if f.columns == nil {
		return false
	}
	return slices.ContainsFunc(f.columns.unknown, func(column string) bool { return f.Stores(column) && !f.AllNull(column) })
}

// union adds up the extents of files, as if they were merged into one.
type union struct {
	extents   []extent
	unbounded []bool // some file has values without bounds
}

func (u *union) add(f *File) {
	if u.extents == nil {
		u.extents, u.unbounded = make([]extent, len(f.columns.all)), make([]bool, len(f.columns.all))
	}
	rest := f.stats
	for i := range u.extents {
		var e extent
		e, rest = rest.next()
		all, kind := &u.extents[i], f.columns.all[i].kind
		if all.nulls == unknownNulls || e.nulls == unknownNulls {
			all.nulls = unknownNulls
		} else {
			all.nulls += e.nulls
		}
		if e.low == "" {
			u.unbounded[i] = u.unbounded[i] || e.nulls != f.Rows
			continue
		}
		if all.low == "" || kind.less(e.low, all.low) {
			all.low = e.low
		}
		if all.high == "" || kind.less(all.high, e.high) {
			all.high = e.high
		}
	}
}

func (u *union) stats(c *columns) stats {
	for i, isUnbounded := range u.unbounded {
		if isUnbounded {
			u.extents[i].low, u.extents[i].high = "", ""
		}
	}
	return packStats(c, u.extents)
}
