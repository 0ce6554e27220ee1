package statemachine

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// A command is a Raft log entry. The entry's Extensions hold the kind and version, its Data is the payload. So the
// payload of a batch goes from the client to the log without a copy, and stays aligned.
//
// Extensions, 2 bytes:
//
//	offset size  field
//	     0    1  kind, see commandKind
//	     1    1  version, 1: that of the kind's payload
//
// Payloads:
//
//	batch        the batch in the layout of package record
//	packed batch the same in its packed form
//	open stream  16 bytes instrument, 8 bytes epoch (little-endian)
//	set owned    16 bytes for each instrument, in any order
//	extend       the same
//	trim         see store.AppendTrims
//	stubs        see sharddir.Stubs.Append
//	others       see journal.go, move.go and identity.go
//
// A member stops at an unknown kind or version, or at a damaged payload, because skipping the entry would make it
// diverge. The log has checked the entry's bytes, so a known kind with another length or mark is of a later release too. The numbers
// must never be reused.
type commandKind uint8

const (
	commandBatch       commandKind = 1 // only if it can not be packed
	commandOpenStream  commandKind = 2
	commandSetOwned    commandKind = 3
	commandPackedBatch commandKind = 4
	commandTrim        commandKind = 5
	commandReserve     commandKind = 6
	commandOpenJournal commandKind = 7
	commandMark        commandKind = 8
	commandDelivery    commandKind = 9
	commandStubs       commandKind = 10

	commandMoveStep             commandKind = 11
	commandMoveCopy             commandKind = 12
	commandDeliveryAfterArrival commandKind = 13

	commandIdentity commandKind = 14
	commandOfLake   commandKind = 15

	commandExtend commandKind = 16 // only once all members know feature.OneForm

	lastCommand = commandExtend
)

const (
	commandVersion = 1
	extensionBytes = 2
	openBytes      = record.SymbolSize + 8
)

// The commands' Extensions. All entries share them, so they must never change.
var (
	batchExtensions  = []byte{byte(commandBatch), commandVersion}
	packedExtensions = []byte{byte(commandPackedBatch), commandVersion}
	openExtensions   = []byte{byte(commandOpenStream), commandVersion}
	ownedExtensions  = []byte{byte(commandSetOwned), commandVersion}
	trimExtensions   = []byte{byte(commandTrim), commandVersion}
)

// BatchEntry returns the log entry of a checked batch, and an upper bound of the bytes of memory that the entry takes
// until it is applied. packed is the batch's packed form in memory of its own, or nil. The batch must never be changed.
// Call Forget once the entry was applied or has failed.
func (m *Machine) BatchEntry(b *record.Batch, packed []byte) (entry raft.Log, bytes int) {
	entry, bytes = raft.Log{Data: b.Bytes, Extensions: batchExtensions}, b.Size()
	if b.Packed() {
		packed = b.Bytes
	} else if packed == nil {
		packed = pack(b)
	}
	if packed != nil {
		entry, bytes = raft.Log{Data: packed, Extensions: packedExtensions}, bytes+len(packed)
	}
	m.checked.put(entry.Data, b)
	return entry, bytes
}

// Forget releases what BatchEntry keeps for the entry with this data.
func (m *Machine) Forget(data []byte) { m.checked.take(data) }

// OpenStreamEntry returns the log entry that raises the epoch of an instrument's stream.
func OpenStreamEntry(sym record.Symbol, epoch uint64) raft.Log {
	data := binary.LittleEndian.AppendUint64(sym[:], epoch)
	return raft.Log{Data: data, Extensions: openExtensions}
}

// SetOwnedEntry returns the log entry that replaces the list of instruments.
func SetOwnedEntry(instruments []record.Symbol) raft.Log {
	data := make([]byte, 0, len(instruments)*record.SymbolSize)
	for _, sym := range instruments {
		data = append(data, sym[:]...)
	}
	return raft.Log{Data: data, Extensions: ownedExtensions}
}

// ExtendEntry returns the log entry that adds instruments to the list.
func ExtendEntry(instruments []record.Symbol) raft.Log {
	return entryOf(commandExtend, SetOwnedEntry(instruments).Data)
}

// TrimEntry returns the log entry that trims streams.
func TrimEntry(trims []store.StreamTrim) raft.Log {
	return raft.Log{Data: store.AppendTrims(nil, trims), Extensions: trimExtensions}
}

// StubsEntry returns the log entry for store.Shard.RestoreStubs.
func StubsEntry(stubs sharddir.Stubs) raft.Log { return entryOf(commandStubs, stubs.Append(nil)) }

// MakesRoom reports whether an entry frees space on the disks.
func MakesRoom(entry *raft.Log) bool { return bytes.Equal(entry.Extensions, trimExtensions) }

// GuardsJournal reports whether an entry fences the journal's writer or notes a position. Such entries are tiny, and
// needed most when the disk is full.
func GuardsJournal(entry *raft.Log) bool {
	return len(entry.Extensions) > 0 && (commandKind(entry.Extensions[0]) == commandOpenJournal || commandKind(entry.Extensions[0]) == commandMark)
}

// kindOf returns a command's kind. An error means that this build must stop: if it
// skipped an entry that other members apply, the replicas would differ.
func kindOf(l *raft.Log) (commandKind, error) {
	if len(l.Extensions) != extensionBytes {
		return 0, fmt.Errorf("log entry %d: %w: %d bytes of extensions, not %d", l.Index, record.ErrVersion, len(l.Extensions), extensionBytes)
	}
	kind, version := commandKind(l.Extensions[0]), l.Extensions[1]
	if kind < commandBatch || kind > lastCommand || version != commandVersion {
		return 0, fmt.Errorf("log entry %d: %w: command kind %d version %d", l.Index, record.ErrVersion, kind, version)
	}
	return kind, nil
}

func parseOpen(l *raft.Log) (sym record.Symbol, epoch uint64, err error) {
	if len(l.Data) != openBytes {
		return sym, 0, fmt.Errorf("log entry %d: %w: open stream of %d bytes, not %d", l.Index, record.ErrVersion, len(l.Data), openBytes)
	}
	copy(sym[:], l.Data)
	return sym, binary.LittleEndian.Uint64(l.Data[record.SymbolSize:]), sym.Check()
}

func parseTrim(l *raft.Log) ([]store.StreamTrim, error) {
	trims, err := store.ParseTrims(l.Data)
	if err != nil {
		return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	return trims, nil
}

func parseStubs(l *raft.Log) (sharddir.Stubs, error) {
	stubs, err := sharddir.ParseStubs(l.Data)
	if err != nil {
		return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	return stubs, nil
}

func parseOwned(l *raft.Log) ([]record.Symbol, error) {
	if len(l.Data)%record.SymbolSize != 0 {
		return nil, fmt.Errorf("log entry %d: %w: set owned of %d bytes", l.Index, record.ErrCorrupt, len(l.Data))
	}
	out := make([]record.Symbol, len(l.Data)/record.SymbolSize)
	for i := range out {
		copy(out[i][:], l.Data[i*record.SymbolSize:])
		if err := out[i].Check(); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
	}
	return out, nil
}

// CheckCommand returns the error that would stop a member when it decodes the command in l.
func CheckCommand(l *raft.Log) error {
	kind, err := kindOf(l)
	switch kind {
	case commandBatch, commandPackedBatch:
		_, err = parseBatch(kind, l)
	case commandOpenStream:
		_, _, err = parseOpen(l)
	case commandSetOwned, commandExtend:
		_, err = parseOwned(l)
	case commandStubs:
		_, err = parseStubs(l)
	case commandTrim:
		_, err = parseTrim(l)
	case commandReserve, commandOpenJournal, commandMark, commandDelivery, commandMoveStep, commandMoveCopy, commandDeliveryAfterArrival, commandIdentity, commandOfLake:
		_, err = parseJournal(kind, l)
	}
	return err
}
