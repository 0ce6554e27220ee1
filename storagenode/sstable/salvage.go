package sstable

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

// Salvager reads what is left of a damaged table. If the footer or the index is lost, so are the pages' checksums: the
// caller must check the records against a chain.
type Salvager struct {
	instrument  record.Symbol
	first, last uint64
	table       *Table // nil if it does not open

	// Without an index, each page is found by unpacking the one before it.
	file   vfs.File // nil if there is an index, or after a page that does not unpack
	pages  uint64   // unpacked so far
	offset int64    // of the next page

	records [PageRecords]record.Record
	bytes   [pageSize]byte
}

// Salvage opens the table that should hold the records first to last. The caller must call Close.
func Salvage(fs vfs.FS, path string, instrument record.Symbol, first, last uint64) *Salvager {
	s := &Salvager{instrument: instrument, first: first, last: last}
	if t, err := Open(fs, path); err == nil {
		if s.table = t; t.foot.Instrument != instrument || t.foot.FirstSeq != first || t.foot.LastSeq != last {
			s.Close()
		}
	} else if file, err := fs.Open(path); err == nil {
		s.file = file
	}
	return s
}

// Page returns the records from seq to the end of their page, or nil if they are damaged. They are valid until the next
// call. seq must be in the table, and must not fall from call to call.
func (s *Salvager) Page(seq uint64) []record.Record {
	page := (seq - s.first) / PageRecords
	for ; s.file != nil && s.pages <= page; s.pages++ {
		n, _ := s.file.ReadAt(s.bytes[:], s.offset) // too few bytes do not unpack
		n, err := record.SalvagePage(s.room(s.pages), s.instrument, s.first+s.pages*PageRecords, s.bytes[:n])
		if s.offset += int64(n); err != nil {
			s.Close()
		}
	}
	if s.file == nil && (s.table == nil || s.table.readPage(int(page), s.room(page)) != nil) {
		return nil
	}
	return s.room(page)[(seq-s.first)%PageRecords:]
}

func (s *Salvager) room(page uint64) []record.Record {
	return s.records[:min(PageRecords, s.last-s.first+1-page*PageRecords)]
}

// Close releases the file. Page then returns nil.
func (s *Salvager) Close() {
	if s.table != nil {
		_ = s.table.Close()
	}
	if s.file != nil {
		_ = s.file.Close()
	}
	s.table, s.file = nil, nil
}
