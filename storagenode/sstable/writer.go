package sstable

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/directio"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// Writer writes one table. Only one goroutine may use it. It needs 256 KiB of memory,
// plus about 9 bytes per record for the ids.
type Writer struct {
	fs        vfs.FS
	dir, name string
	file      vfs.File
	out       directio.Writer // of file
	foot      footer
	*scratch  // nil after Finish and Abort
	block     blockEntry
	next      uint64 // expected sequence number of the next record
}

type blockEntry struct {
	crc    uint32
	count  uint32
	lo, hi int64 // smallest and largest time
}

// WriterOptions describe the table to write.
type WriterOptions struct {
	Instrument  record.Symbol
	FirstSeq    uint64 // ≥ 1
	ChainBefore uint32 // CRC32C of the stream's record bytes before FirstSeq
}

// Create starts the table dir/name. Until Finish returns, the file's name ends
// in durable.TempSuffix. The caller must call Finish or Abort.
func Create(fs vfs.FS, dir, name string, o WriterOptions) (*Writer, error) {
	w := &Writer{fs: fs, dir: dir, name: name, next: o.FirstSeq}
	w.foot.Instrument, w.foot.FirstSeq = o.Instrument, o.FirstSeq
	w.foot.ChainBefore, w.foot.ChainAfter = o.ChainBefore, o.ChainBefore
	w.foot.TimesAscend = true
	file, err := fs.Create(w.tempPath(), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("table %s: create: %w", w.tempPath(), err)
	}
	w.file = file
	w.out = directio.NewWriter(file)
	w.scratch = newScratch()
	return w, nil
}

func (w *Writer) path() string     { return w.fs.PathJoin(w.dir, w.name) }
func (w *Writer) tempPath() string { return w.path() + durable.TempSuffix }

// Append adds records. They must continue the table's sequence numbers and belong to
// its instrument. Otherwise the error wraps record.ErrCorrupt.
//
// All work on a page is done at once, while the page is in the nearest CPU cache.
func (w *Writer) Append(rs []record.Record) error {
	for len(rs) > 0 {
		if len(w.begun) == 0 && len(rs) >= PageRecords {
			if err := w.addPage(rs[:PageRecords], nil); err != nil {
				return err
			}
			rs = rs[PageRecords:]
			continue
		}
		n := min(len(rs), PageRecords-len(w.begun))
		w.begun = append(w.begun, rs[:n]...)
		rs = rs[n:]
		if len(w.begun) == PageRecords {
			if err := w.endPage(); err != nil {
				return err
			}
		}
	}
	return nil
}

// AppendPacked is Append for what record.PackedReader.Take has returned; packed may be nil. If rs are exactly the
// table's next page, it copies most of their packed bytes instead of packing them again.
func (w *Writer) AppendPacked(rs []record.Record, packed []byte) error {
	if len(w.begun) == 0 && len(rs) == PageRecords {
		return w.addPage(rs, packed)
	}
	return w.Append(rs)
}

func (w *Writer) endPage() error {
	err := w.addPage(w.begun, nil)
	w.begun = w.begun[:0]
	return err
}

// addPage writes a page of records and adds it to the index. packed is as for AppendPacked.
func (w *Writer) addPage(rs []record.Record, packed []byte) error {
	if w.foot.blocks == maxBlocks {
		return fmt.Errorf("table %s: more than %d blocks", w.path(), maxBlocks)
	}
	// Only consecutive records of one instrument can be packed or unpacked, so then it is enough to check the first.
	b, unchecked := record.SliceBytes(rs), rs[:1]
	if packed != nil {
		w.packed = record.Repack(w.packed[:0], rs, packed)
	} else if page, ok := record.PackRecords(w.packed[:0], rs); ok {
		w.packed = page
	} else {
		w.packed, unchecked = append(page, b...), rs // record.Page recognises plain records by their length
	}
	if err := w.checkRun(unchecked); err != nil {
		return err
	}
	w.next += uint64(len(rs))
	crc := crc32.Checksum(b, record.Castagnoli)
	w.pages = binary.LittleEndian.AppendUint32(w.pages, crc)
	w.pages = binary.LittleEndian.AppendUint32(w.pages, uint32(w.foot.idsOff))
	w.block.crc = CombineCRC(w.block.crc, crc, int64(len(b)))
	w.addTimes(rs)
	w.ids.add(rs)
	w.foot.LastGlobalSeq = rs[len(rs)-1].GlobalSeq
	w.foot.idsOff += uint64(len(w.packed))
	if err := w.put(w.packed); err != nil {
		return err
	}
	if w.block.count == BlockRecords {
		w.endBlock()
	}
	return nil
}

func (w *Writer) endBlock() {
	b, size := w.block, int64(w.block.count)*record.Size
	w.foot.ChainAfter = CombineCRC(w.foot.ChainAfter, b.crc, size)
	w.foot.dataCRC = CombineCRC(w.foot.dataCRC, b.crc, size)
	w.index = binary.LittleEndian.AppendUint32(w.index, b.crc)
	w.index = binary.LittleEndian.AppendUint32(w.index, b.count)
	w.index = binary.LittleEndian.AppendUint64(w.index, uint64(b.lo))
	w.index = binary.LittleEndian.AppendUint64(w.index, uint64(b.hi))
	w.foot.blocks++
	w.block = blockEntry{}
}

func (w *Writer) checkRun(rs []record.Record) error {
	for i := range rs {
		if r, want := &rs[i], w.next+uint64(i); r.Seq != want || r.Instrument != w.foot.Instrument {
			return fmt.Errorf("table %s: %w: got record %s seq %d, want %s seq %d", w.path(), record.ErrCorrupt, r.Instrument, r.Seq, w.foot.Instrument, want)
		}
	}
	return nil
}

// addTimes updates the times in the block's entry and in the footer.
func (w *Writer) addTimes(rs []record.Record) {
	f, b, first := &w.foot, &w.block, rs[0].Time
	if f.blocks == 0 && b.count == 0 {
		f.FirstTime, f.LastTime, f.MinTime, f.MaxTime = first, first, first, first
	}
	if b.count == 0 {
		b.lo, b.hi = first, first
	}
	lo, hi, last, ascend := b.lo, b.hi, f.LastTime, f.TimesAscend
	for i := range rs {
		t := rs[i].Time
		lo, hi = min(lo, t), max(hi, t)
		ascend = ascend && t >= last
		last = t
	}
	b.lo, b.hi, f.LastTime, f.TimesAscend = lo, hi, last, ascend
	b.count += uint32(len(rs))
	f.MinTime, f.MaxTime = min(f.MinTime, lo), max(f.MaxTime, hi)
}

func (w *Writer) put(b []byte) error {
	for len(b) > 0 {
		n := min(len(b), cap(w.buf)-len(w.buf))
		w.buf = append(w.buf, b[:n]...)
		b = b[n:]
		if len(w.buf) == cap(w.buf) {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// flush writes the buffer. It computes the checksum first, because Write may change the
// bytes.
func (w *Writer) flush() error {
	w.foot.CRC = crc32.Update(w.foot.CRC, record.Castagnoli, w.buf)
	if err := w.write(w.buf); err != nil {
		return err
	}
	w.buf = w.buf[:0]
	return nil
}

func (w *Writer) write(b []byte) error {
	n, err := w.out.Write(b)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return fmt.Errorf("table %s: write: %w", w.tempPath(), err)
	}
	return nil
}

// Finish makes the table durable under its name and returns its description. A table
// needs at least one record. After an error the file is deleted or has its temporary
// name.
func (w *Writer) Finish() (Info, error) {
	info, err := w.finish()
	if err != nil {
		w.Abort()
	} else {
		w.forget()
	}
	return info, err
}

func (w *Writer) finish() (Info, error) {
	if len(w.begun) > 0 {
		if err := w.endPage(); err != nil {
			return Info{}, err
		}
	}
	if w.block.count > 0 {
		w.endBlock()
	}
	if w.foot.blocks == 0 {
		return Info{}, fmt.Errorf("table %s: a table needs a record", w.path())
	}
	for _, section := range w.sections() {
		if err := w.put(section); err != nil {
			return Info{}, err
		}
	}
	if err := w.flush(); err != nil {
		return Info{}, err
	}
	if err := w.publish(); err != nil {
		return Info{}, err
	}
	return w.foot.Info, nil
}

// sections completes the footer, and returns everything that follows the records.
func (w *Writer) sections() [][]byte {
	f := &w.foot
	f.LastSeq = w.next - 1
	w.ids.endGroup()
	f.groups = uint32(len(w.ids.groups))
	for i := range w.ids.groups {
		g := &w.ids.groups[i]
		w.index = g.append(w.index)
		f.IDs.Include(g.ranges)
	}
	w.index = append(w.index, w.pages...)
	f.idsLen = w.ids.size
	w.sumIDs()
	f.indexOff, f.indexLen = f.idsOff+f.idsLen, uint64(len(w.index))
	f.indexCRC = crc32.Checksum(w.index, record.Castagnoli)
	f.Size = int64(f.indexOff+f.indexLen) + FooterSize
	return append(slices.Clip(w.ids.out), w.index, f.encode()) // the spare capacity holds memory for later groups
}

// sumIDs adds the checksum of each page of ids to the index.
func (w *Writer) sumIDs() {
	var page uint32
	room := pageSize
	end := func() {
		w.index = binary.LittleEndian.AppendUint32(w.index, page)
		w.foot.pages++
		page, room = 0, pageSize
	}
	for _, b := range w.ids.out {
		for len(b) > 0 {
			n := min(len(b), room)
			page = crc32.Update(page, record.Castagnoli, b[:n])
			b, room = b[n:], room-n
			if room == 0 {
				end()
			}
		}
	}
	if room < pageSize {
		end()
	}
}

// publish syncs the file, renames it, and syncs the directory.
func (w *Writer) publish() error {
	if err := w.file.Sync(); err != nil {
		return fmt.Errorf("table %s: %w: %w", w.tempPath(), durable.ErrSyncFailed, err)
	}
	file := w.file
	w.file = nil
	if err := file.Close(); err != nil {
		return fmt.Errorf("table %s: close: %w", w.tempPath(), err)
	}
	if err := w.fs.Rename(w.tempPath(), w.path()); err != nil {
		return fmt.Errorf("table %s: rename: %w", w.path(), err)
	}
	return durable.SyncDir(w.fs, w.dir)
}

// Abort discards the table and tries to delete its temporary file. A leftover file is harmless: readers ignore its
// name.
func (w *Writer) Abort() {
	if w.file != nil {
		_ = w.file.Close()
		w.file = nil
	}
	_ = w.fs.Remove(w.tempPath())
	w.forget()
}

func (w *Writer) forget() {
	if w.scratch != nil {
		w.scratch.release()
		w.scratch = nil
	}
}
