package statemachine

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
)

// The payloads of the journal's commands, little-endian:
//
//	reserve       nothing
//	open journal  8 bytes epoch; if conditional also 8 bytes seq and 4 bytes chain
//	mark          16 bytes name, 8 bytes epoch, 8 bytes position
//	delivery      8 bytes epoch, 8 bytes position, and for each packed batch its length in 4 bytes and its bytes
const (
	openJournalBytes   = 8
	openJournalAtBytes = 20
	markBytes          = record.SymbolSize + 16
	deliveryHeadBytes  = 16
)

func entryOf(kind commandKind, data []byte, words ...uint64) raft.Log {
	for _, w := range words {
		data = binary.LittleEndian.AppendUint64(data, w)
	}
	return raft.Log{Data: data, Extensions: []byte{byte(kind), commandVersion}}
}

// ReserveEntry returns the log entry for store.Shard.Reserve.
func ReserveEntry() raft.Log { return entryOf(commandReserve, nil) }

// OpenJournalEntry returns the log entry that raises the journal's epoch.
func OpenJournalEntry(epoch uint64) raft.Log { return entryOf(commandOpenJournal, nil, epoch) }

// OpenJournalAtEntry returns the log entry for store.Shard.OpenJournalAt.
func OpenJournalAtEntry(epoch, seq uint64, chain uint32) raft.Log {
	l := entryOf(commandOpenJournal, nil, epoch, seq)
	l.Data = binary.LittleEndian.AppendUint32(l.Data, chain)
	return l
}

// MarkEntry returns the log entry for store.Shard.SetMark.
func MarkEntry(m store.Mark, epoch, position uint64) raft.Log {
	return entryOf(commandMark, m[:], epoch, position)
}

// DeliveryEntry checks packed batches, and returns the log entry for store.Shard.Deliver and its number of records.
func DeliveryEntry(epoch, before uint64, packed [][]byte) (entry raft.Log, records int, err error) {
	size := deliveryHeadBytes
	for _, b := range packed {
		size, records = size+4+len(b), records+record.PackedLen(b)
	}
	if records > record.MaxBatchRecords || size > record.MaxBatchBytes {
		return entry, 0, fmt.Errorf("delivery of %d records in %d bytes: send at most %d in %d", records, size, record.MaxBatchRecords, record.MaxBatchBytes)
	}
	entry = entryOf(commandDelivery, make([]byte, 0, size), epoch, before)
	for _, b := range packed {
		entry.Data = append(binary.LittleEndian.AppendUint32(entry.Data, uint32(len(b))), b...)
	}
	_, err = parseDelivered(epoch, entry.Data[deliveryHeadBytes:], record.CheckPacked)
	return entry, records, err
}

func parseDelivered(epoch uint64, data []byte, parse func([]byte) (record.Batch, error)) (batches []record.Batch, err error) {
	seen := make(map[record.Symbol]bool)
	for len(data) > 0 {
		if len(data) < 4 || int(binary.LittleEndian.Uint32(data)) > len(data)-4 {
			return nil, fmt.Errorf("delivery: %w: it ends within a batch", record.ErrCorrupt)
		}
		end := 4 + int(binary.LittleEndian.Uint32(data))
		b, err := parse(data[4:end:end])
		if err != nil {
			return nil, err
		}
		if seen[b.Instrument] || b.Epoch != epoch || store.IsReserved(b.Instrument) { // a replay could not tell two batches apart
			return nil, fmt.Errorf("delivery: %w: %s comes twice, is reserved, or is not of epoch %d", record.ErrCorrupt, b.Instrument, epoch)
		}
		seen[b.Instrument], batches, data = true, append(batches, b), data[end:]
	}
	return batches, nil
}

// parseJournal decodes a command of the journal, a move or the identity, and returns the function that applies it.
func parseJournal(kind commandKind, l *raft.Log) (apply func(*Machine) error, err error) {
	word := func(at int) uint64 { return binary.LittleEndian.Uint64(l.Data[at:]) }
	switch n := len(l.Data); {
	case kind == commandReserve && n == 0:
		return func(m *Machine) error { return m.Shard().Reserve(l.Index) }, nil
	case kind == commandOpenJournal && n == openJournalBytes:
		return func(m *Machine) error {
			_, err := m.Shard().OpenStream(l.Index, record.MustSymbol(record.JournalStream), word(0))
			return err
		}, nil
	case kind == commandOpenJournal && n == openJournalAtBytes:
		return func(m *Machine) error {
			_, err := m.Shard().OpenJournalAt(l.Index, word(0), word(8), binary.LittleEndian.Uint32(l.Data[16:]))
			return err
		}, nil
	case kind == commandMark && n == markBytes && (store.Mark(l.Data) == store.Exported || store.Mark(l.Data) == store.Published):
		return func(m *Machine) error { return m.Shard().SetMark(l.Index, store.Mark(l.Data), word(16), word(24)) }, nil
	case kind == commandIdentity:
		return parseIdentity(l)
	case kind == commandOfLake:
		return parseOfLake(l)
	case kind == commandMoveStep:
		return parseMoveStep(l)
	case kind == commandMoveCopy:
		return parseMoveCopy(l)
	case kind == commandDelivery && n >= deliveryHeadBytes, kind == commandDeliveryAfterArrival && n >= deliveryHeadBytes+8:
		var arrival uint64
		if kind == commandDeliveryAfterArrival {
			arrival, n = word(n-8), n-8
		}
		batches, err := parseDelivered(word(0), l.Data[deliveryHeadBytes:n], memtable.ParsePacked)
		if err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		return func(m *Machine) error { return m.deliver(arrival, l.Index, word(0), word(8), batches) }, nil
	}
	return nil, fmt.Errorf("log entry %d: %w: command kind %d of %d bytes", l.Index, record.ErrVersion, kind, len(l.Data))
}

func (m *Machine) deliver(arrival, index, epoch, before uint64, batches []record.Batch) error {
	records := 0
	for i := range batches {
		m.bytes, records = m.bytes+int64(batches[i].Size()), records+batches[i].Len()
	}
	err := m.Shard().DeliverAfter(arrival, index, epoch, before, batches)
	if err == nil {
		m.metrics.records.Add(float64(records))
	}
	return err
}
