package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// The files of a writer, in its directory.
const (
	OutboxName = "engine-outbox"
	CacheName  = "engine-state"
)

// Cache keeps a copy of the State in files, so that a writer can start while an instrument's shard is down.
//
// The file at Path holds the mark, then for each stream an InstrumentListed with the stream's last seq, then the
// catalog's notes of the terms and of the last restatement, if there are any. Three little-endian uint32 follow: the
// number of owners, their CRC32C, and the CRC32C of the file up to there. The owners are in Path-owners, which only
// grows: 8 bytes of account and 16 of participant each.
//
// Delisted instruments are in Path-delisted. If there are any, a Delisting follows the mark, with that file's CRC32C as its seq.
//
// In a named history the file begins with a line: historyPrefix and the name. No record begins like that.
type Cache struct {
	Path string

	owners    int // how many are saved
	ownersSum uint32

	formersChanges uint64 // of the saved Formers
	formersSum     uint32
}

const (
	historyPrefix = "history "
	ownersSuffix  = "-owners"
	ownerBytes    = 24
	trailerBytes  = 12
)

// Save writes a state. Its owners must begin with those of the last call.
func (f *Cache) Save(s *State) error {
	if err := f.appendOwners(s.Owners[f.owners:]); err != nil {
		return err
	}
	if err := f.saveFormers(&s.Formers); err != nil {
		return err
	}
	records := []record.Record{s.Mark}
	if len(s.Formers.of) > 0 {
		records = append(records, record.Record{Header: record.Header{Version: record.Version, Type: record.TypeDelisting, Seq: uint64(f.formersSum)}})
	}
	for sym, stream := range s.Streams {
		r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeInstrumentListed, Seq: stream.Seq, Instrument: sym}}
		r.InstrumentListed().TickSize, r.InstrumentListed().Decimals = stream.TickSize, stream.Decimals
		records = append(records, r)
	}
	var notes []record.Note
	for sym, terms := range s.Terms {
		notes = append(notes, terms.Notes(sym)...)
	}
	if s.Restated != 0 {
		notes = append(notes, catalog.Restated(s.Restated))
	}
	for _, n := range notes {
		var r record.Record
		*r.Note() = n
		r.Begin(record.TypeOrderNamed)
		records = append(records, r)
	}
	var b []byte
	if s.History != "" {
		b = fmt.Appendf(b, "%s%s\n", historyPrefix, s.History)
	}
	b = binary.LittleEndian.AppendUint32(append(b, record.SliceBytes(records)...), uint32(f.owners))
	b = binary.LittleEndian.AppendUint32(b, f.ownersSum)
	return atomicfile.WriteUnsynced(f.Path, binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, record.Castagnoli)), 0o644)
}

func (f *Cache) appendOwners(owners []Owner) error {
	if len(owners) == 0 {
		return nil
	}
	b, err := binary.Append(nil, binary.LittleEndian, owners)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(f.Path+ownersSuffix, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(b, int64(f.owners)*ownerBytes)
	if err = errors.Join(err, file.Close()); err == nil {
		f.owners, f.ownersSum = f.owners+len(owners), crc32.Update(f.ownersSum, record.Castagnoli, b)
	}
	return err
}

// Load returns the saved state. It fails unless storage has the same history and mark, and the journal has all records after it.
func (f *Cache) Load(ctx context.Context, c *client.Client) (*State, error) {
	s, err := f.read()
	if err != nil {
		return nil, err
	}
	journal, err := c.Journal(ctx)
	if err != nil {
		return nil, err
	}
	if err := journal.GetIdentity().Name().Check(f.Path, s.History, s.Mark.GlobalSeq); err != nil {
		return nil, err
	}
	if !journal.IsOpen() || journal.Start > s.Mark.GlobalSeq {
		return nil, fmt.Errorf("%s is older than the journal", f.Path)
	}
	if stored, err := markFrom(ctx, c, s.Mark.Seq); err != nil || *stored != s.Mark {
		return nil, errors.Join(fmt.Errorf("the shards do not confirm %s", f.Path), err)
	}
	s.History = journal.GetIdentity().Name()
	return s, nil
}

func (f *Cache) read() (*State, error) {
	b, err := os.ReadFile(f.Path)
	if err != nil {
		return nil, err
	}
	var name []byte
	body := b
	if rest, named := bytes.CutPrefix(b, []byte(historyPrefix)); named {
		name, body, _ = bytes.Cut(rest, []byte("\n"))
	}
	n, size := len(b)-trailerBytes, len(body)-trailerBytes
	if size < record.Size || size%record.Size != 0 || crc32.Checksum(b[:n+8], record.Castagnoli) != binary.LittleEndian.Uint32(b[n+8:]) {
		return nil, fmt.Errorf("%s: %w", f.Path, record.ErrCorrupt)
	}
	records, err := record.View(bytes.Clone(body[:size])) // the copy is aligned
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		if r.Type != 0 && !r.Type.Known() { // the mark is zero before the first transaction
			return nil, fmt.Errorf("%s: %w: record type %d", f.Path, record.ErrVersion, uint8(r.Type))
		}
	}
	s := newState(&records[0])
	s.History = lineage.Name(name)
	for _, r := range records[1:] {
		if r.Type == record.TypeDelisting {
			if err := f.readFormers(&s.Formers, uint32(r.Seq)); err != nil {
				return nil, err
			}
		}
		if s.learn(&r); r.Type == record.TypeInstrumentListed {
			s.Streams[r.Instrument] = streamOf(&r, r.Seq)
		}
	}
	s.Owners, err = f.readOwners(int(binary.LittleEndian.Uint32(b[n:])), binary.LittleEndian.Uint32(b[n+4:]))
	return s, err
}

func (f *Cache) readOwners(n int, sum uint32) ([]Owner, error) {
	if n == 0 {
		return nil, nil
	}
	b, err := os.ReadFile(f.Path + ownersSuffix)
	if err != nil {
		return nil, err
	}
	if len(b) < n*ownerBytes || crc32.Checksum(b[:n*ownerBytes], record.Castagnoli) != sum {
		return nil, fmt.Errorf("%s: %w", f.Path+ownersSuffix, record.ErrCorrupt)
	}
	owners := make([]Owner, n)
	_, err = binary.Decode(b, binary.LittleEndian, owners)
	return owners, err
}
