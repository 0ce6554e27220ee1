package sharddir

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

const (
	shardMagic      = "CHSHARD1"
	shardVersion    = 5 // which is written; State says what the earlier ones lack
	stubsVersion    = 2
	namedVersion    = 4
	shardHeaderSize = 32
	shardEntrySize  = 32
	// InstrumentsMax is the maximum number of instruments of a shard. Their list is no longer than the largest batch, so
	// it fits into every log.
	InstrumentsMax = 1 << 16
	// StreamsMax is the same with the instruments that a foreign engine has delisted, which no entry of the log names.
	// An answer that describes them all must fit into one message.
	StreamsMax = 1 << 17
	// ReservedStreams is the number of further streams that a shard may have for the journal.
	ReservedStreams = 4
	// MovesBytesMax is the maximum length of State.Moves.
	MovesBytesMax = 24 << 20
	// identityBytesMax is well above the longest name of a history.
	identityBytesMax = 16 << 10
	shardBytesMax    = identityBytesMax + MovesBytesMax + 4 + shardHeaderSize + (StreamsMax+ReservedStreams)*shardEntrySize + StubsMax*entryBytesMax + 4
)

// State is the file SHARD: which instruments the shard owns, and up to which Raft index the directory no longer needs
// the log. Little-endian:
//
//	offset size  field
//	     0    8  magic "CHSHARD1"
//	     8    2  version: 5
//	    10    2  zero
//	    12    4  instruments n, at most StreamsMax + ReservedStreams
//	    16    8  Raft index of the last change of the list
//	    24    8  covered: every entry up to this Raft index is in manifests and tables
//	    32  32n  instruments by name, see below
//	32+32n       from version 3 on, the length of Moves in 4 bytes, and Moves
//	             from version 4 on, the length of Identity in 4 bytes, and Identity
//	             from version 2 on, the list of stubs; see Quiet
//	          4  CRC32C of all bytes before
//
// Instrument, 32 bytes:
//
//	offset size  field
//	     0   16  instrument
//	    16    8  since: Raft index at which it was put on the list
//	    24    8  durable seq: a seq that its manifest has reached
type State struct {
	OwnedIndex  uint64       // of the last entry that changed the list of instruments
	Covered     uint64       // manifests and tables hold the effect of every entry up to here
	Instruments []Instrument // sorted by name
	Stubs       Stubs        // of all instruments that were ever released
	Moves       []byte       // a storagepb.MoveState; empty before the first move
	Identity    []byte       // a storagepb.Identity; empty until the shard is named
	// Quiet has the state of the instruments without a directory. Only Open sets it, and it is not part of this file.
	Quiet map[record.Symbol]Quiet
	// Earlier may be shared by the states of one shard and its snapshots.
	Earlier *StubList
}

// Instrument is an instrument on a shard's list.
type Instrument struct {
	Symbol record.Symbol
	// Since is the Raft index at which the instrument was put on the list. Entries up
	// to it concerned an earlier instrument of the same name, and are void.
	Since uint64
	// DurableSeq is a sequence number that the instrument's manifest has reached. If
	// the manifest is missing or ends before it, files were lost.
	DurableSeq uint64
}

// HighestIndex returns the Raft index of the latest entry whose effect the state holds.
func (s *State) HighestIndex() uint64 { return max(s.OwnedIndex, s.Covered) }

func (s *State) encode() []byte {
	le := binary.LittleEndian
	b := make([]byte, shardHeaderSize, shardHeaderSize+len(s.Instruments)*shardEntrySize+4)
	copy(b, shardMagic)
	le.PutUint16(b[8:], shardVersion)
	le.PutUint32(b[12:], uint32(len(s.Instruments)))
	le.PutUint64(b[16:], s.OwnedIndex)
	le.PutUint64(b[24:], s.Covered)
	for i := range s.Instruments {
		e := &s.Instruments[i]
		b = append(b, e.Symbol[:]...)
		b = le.AppendUint64(b, e.Since)
		b = le.AppendUint64(b, e.DurableSeq)
	}
	b = appendSection(appendSection(b, s.Moves), s.Identity)
	return appendCRC(s.Earlier.append(b, s.Stubs))
}

func appendSection(b, section []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(section))), section...)
}

// cutSections reads Moves and Identity, as far as the version has them. Up to version 4, the last section is never empty.
func (s *State) cutSections(b []byte, version int) (rest []byte, err error) {
	le, sections := binary.LittleEndian, []*[]byte{&s.Moves, &s.Identity}[:max(min(version, namedVersion)-stubsVersion, 0)]
	for i, section := range sections {
		mayBeEmpty := i < len(sections)-1 || version > namedVersion
		if len(b) < 4 || le.Uint32(b) == 0 && !mayBeEmpty || int(le.Uint32(b)) > len(b)-4 {
			return nil, fmt.Errorf("%w: it ends within the moves or the identity", record.ErrCorrupt)
		}
		*section, b = append([]byte(nil), b[4:][:le.Uint32(b)]...), b[4+le.Uint32(b):]
	}
	return b, nil
}

func parseShard(b []byte) (*State, error) {
	b, err := cutCRC(b, shardHeaderSize, shardMagic, shardVersion)
	if err != nil {
		return nil, err
	}
	le := binary.LittleEndian
	n, have, stubs := int64(le.Uint32(b[12:])), int64(len(b)-shardHeaderSize), le.Uint16(b[8:]) >= stubsVersion
	if n*shardEntrySize > have || stubs != (n*shardEntrySize < have) || n > StreamsMax+ReservedStreams {
		return nil, fmt.Errorf("%w: %d instruments in %d bytes", record.ErrCorrupt, n, have)
	}
	s := &State{OwnedIndex: le.Uint64(b[16:]), Covered: le.Uint64(b[24:])}
	end := shardHeaderSize + n*shardEntrySize
	rest, err := s.cutSections(b[end:], int(le.Uint16(b[8:])))
	if err != nil {
		return nil, err
	}
	if stubs {
		if s.Stubs, err = ParseStubs(rest); err != nil {
			return nil, err
		}
	}
	for e := b[shardHeaderSize:end]; len(e) > 0; e = e[shardEntrySize:] {
		entry := Instrument{Since: le.Uint64(e[16:]), DurableSeq: le.Uint64(e[24:])}
		copy(entry.Symbol[:], e)
		if err := entry.Symbol.Check(); err != nil {
			return nil, err
		}
		if n := len(s.Instruments); n > 0 && s.Instruments[n-1].Symbol.Compare(entry.Symbol) >= 0 {
			return nil, fmt.Errorf("%w: instruments %s, %s out of order", record.ErrCorrupt, s.Instruments[n-1].Symbol, entry.Symbol)
		}
		s.Instruments = append(s.Instruments, entry)
	}
	return s, nil
}

// Write replaces the SHARD file in dir. It returns the file's entry in the listing of a
// snapshot.
func (s *State) Write(fs vfs.FS, dir string) (ListedFile, error) {
	b := s.encode()
	return listed(ShardName, b), durable.ReplaceFile(fs, fs.PathJoin(dir, ShardName), b)
}

func (s *State) has(sym record.Symbol) bool {
	_, found := slices.BinarySearchFunc(s.Instruments, sym, func(in Instrument, sym record.Symbol) int { return in.Symbol.Compare(sym) })
	return found
}

func readShard(fs vfs.FS, dir string) (*State, error) {
	path := fs.PathJoin(dir, ShardName)
	b, err := durable.ReadFile(fs, path, shardBytesMax)
	if err != nil {
		return nil, err
	}
	s, err := parseShard(b)
	if err != nil {
		return nil, fmt.Errorf("shard file %s: %w", path, err)
	}
	return s, nil
}

// disowns reports whether m, the manifest of an instrument that is not on the list, has records that no stub covers.
func (s *State) disowns(m *Manifest) bool {
	if len(s.Moves) > 0 && m.Index < s.OwnedIndex { // a move has dropped it
		return false
	}
	stub := s.Stubs.Find(m.Instrument)
	return m.LastSeq > 0 && (stub == nil || m.LastSeq > stub.LastSeq)
}

// wiped reports whether a listed instrument's directory is from before the last change of the list, in which a move
// emptied the instrument.
func (s *State) wiped(fs vfs.FS, dir string, in *Instrument) bool {
	if len(s.Moves) == 0 || in.Since != s.OwnedIndex || in.DurableSeq > 0 {
		return false
	}
	m, err := readManifest(fs, InstrumentPath(fs, dir, in.Symbol), in.Symbol)
	return err == nil && m.Index < in.Since
}
