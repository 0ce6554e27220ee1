package engine

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"os"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
)

// Former is all that a writer keeps of a delisted instrument: enough to compare a repeated transaction, and to list it again.
type Former struct {
	Seq                    uint64 // of the record.Delisting
	Terms                  [8]byte
	TickSize, UnitSize     uint32 // the first tick, and the last unit
	Decimals, UnitDecimals uint8
}

// FormerOf returns what a delisting leaves of a stream.
func FormerOf(d *record.Delisting) Former {
	return Former{Seq: d.Seq, Terms: d.Terms, TickSize: d.TickSize, Decimals: d.TickDecimals, UnitSize: d.UnitSize, UnitDecimals: d.UnitDecimals}
}

// Formers holds the delisted instruments. They are many and seldom change, so a copy costs nothing until they do. The zero value is empty.
type Formers struct {
	of      map[record.Symbol]Former
	shared  bool
	changes uint64
}

// Find returns what is kept of an instrument, if that is delisted.
func (f *Formers) Find(sym record.Symbol) (former Former, is bool) {
	former, is = f.of[sym]
	return former, is
}

// Len returns the number of instruments.
func (f *Formers) Len() int { return len(f.of) }

// Add notes a delisting.
func (f *Formers) Add(sym record.Symbol, former Former) {
	f.change()
	f.of[sym] = former
}

// Remove notes a listing.
func (f *Formers) Remove(sym record.Symbol) {
	if _, is := f.of[sym]; is {
		f.change()
		delete(f.of, sym)
	}
}

// Copy returns a value that later changes leave alone.
func (f *Formers) Copy() Formers {
	f.shared = true
	return *f
}

func (f *Formers) change() {
	if f.of == nil {
		f.of = make(map[record.Symbol]Former)
	} else if f.shared {
		f.of = maps.Clone(f.of)
	}
	f.shared = false
	f.changes++
}

const formersSuffix = "-delisted"

// savedFormer is an entry of that file, in little-endian.
type savedFormer struct {
	Symbol record.Symbol
	Former
}

// saveFormers writes the file, unless it is up to date.
func (f *Cache) saveFormers(formers *Formers) error {
	if formers.changes == f.formersChanges {
		return nil
	}
	list := make([]savedFormer, 0, len(formers.of))
	for sym, former := range formers.of {
		list = append(list, savedFormer{sym, former})
	}
	b, err := binary.Append(nil, binary.LittleEndian, list)
	if err != nil {
		return err
	}
	if err := atomicfile.WriteUnsynced(f.Path+formersSuffix, b, 0o644); err != nil {
		return err
	}
	f.formersChanges, f.formersSum = formers.changes, crc32.Checksum(b, record.Castagnoli)
	return nil
}

func (f *Cache) readFormers(into *Formers, sum uint32) error {
	b, err := os.ReadFile(f.Path + formersSuffix)
	if err != nil {
		return err
	}
	if crc32.Checksum(b, record.Castagnoli) != sum {
		return fmt.Errorf("%s: %w", f.Path+formersSuffix, record.ErrCorrupt)
	}
	list := make([]savedFormer, len(b)/binary.Size(savedFormer{}))
	if _, err := binary.Decode(b, binary.LittleEndian, list); err != nil {
		return err
	}
	for _, saved := range list {
		into.Add(saved.Symbol, saved.Former)
	}
	return nil
}
