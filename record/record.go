package record

import (
	"errors"
	"fmt"
	"unsafe"
)

const (
	// Size is the number of bytes of one record.
	Size = 128
	// HeaderSize is the number of bytes that all record types share.
	HeaderSize = 48
	// BodySize is the number of bytes that differ by type.
	BodySize = Size - HeaderSize
	// Version is the record version that this package writes and reads.
	Version = 1
)

// AccountStream is the reserved instrument whose stream holds account changes that concern no instrument: opening,
// deposits, withdrawals and restrictions.
const AccountStream = "__ACCOUNT__"

// RestoreStream is the reserved instrument that a shard has while it is restored from a backup.
// Its stream stays empty. Until it is taken off the shard's list, only the restore may write.
const RestoreStream = "__RESTORE__"

// Type tells how the body of a record is laid out. Type 0 is never written, so that
// zeroed space is not taken for a record.
type Type uint8

// The record types. Their numbers are part of the format.
const (
	TypeOrderInsert      Type = 1
	TypeOrderCancel      Type = 2
	TypeOrderAmend       Type = 3
	TypeTradeExecuted    Type = 4
	TypeAccountUpdate    Type = 5
	TypeAccountOpened    Type = 6
	TypeDeposit          Type = 7
	TypeWithdraw         Type = 8
	TypeInstrumentListed Type = 9
	TypeTradingState     Type = 10
	TypeSettlement       Type = 11
	TypeHistoryCut       Type = 12
	TypeOrderTriggered   Type = 13
	TypeParticipantState Type = 14
	TypeOrderNamed       Type = 15
	TypeTradeBusted      Type = 16 // undoes a trade, whose body it repeats
	TypeBustBasis        Type = 17
	TypeCashAdjusted     Type = 18
	TypePriceUnit        Type = 19
	TypeAssetEntry       Type = 20
	TypeWideAssetEntry   Type = 21
	TypeAssetAdjusted    Type = 22
	TypeEngineSettlement Type = 23
	TypeDelisting        Type = 24
	TypePackedTexts      Type = 25
	TypeDecimalTrade     Type = 26
	TypeDecimalBust      Type = 27
	TypeDecimalOrder     Type = 28
	TypeDecimalTrigger   Type = 29
	TypeDecimalAmend     Type = 30
	TypeDecimalCancel    Type = 31
	TypeRejection        Type = 32
	TypeOtherEvent       Type = 33
	TypeTaggedTexts      Type = 34
	TypeEngineTrade      Type = 35
	TypeEngineBust       Type = 36
	TypeEngineOrder      Type = 37
	TypeEngineTrigger    Type = 38
	TypeEngineAmend      Type = 39
	TypeEngineCancel     Type = 40
	TypeTradeUUIDs       Type = 41

	typeLimit = 42
)

var typeNames = [typeLimit]string{
	TypeOrderInsert:      "OrderInsert",
	TypeOrderCancel:      "OrderCancel",
	TypeOrderAmend:       "OrderAmend",
	TypeTradeExecuted:    "TradeExecuted",
	TypeAccountUpdate:    "AccountUpdate",
	TypeAccountOpened:    "AccountOpened",
	TypeDeposit:          "Deposit",
	TypeWithdraw:         "Withdraw",
	TypeInstrumentListed: "InstrumentListed",
	TypeTradingState:     "TradingState",
	TypeSettlement:       "Settlement",
	TypeHistoryCut:       "HistoryCut",
	TypeOrderTriggered:   "OrderTriggered",
	TypeParticipantState: "ParticipantState",
	TypeOrderNamed:       "OrderNamed",
	TypeTradeBusted:      "TradeBusted",
	TypeBustBasis:        "BustBasis",
	TypeCashAdjusted:     "CashAdjusted",
	TypePriceUnit:        "PriceUnit",
	TypeAssetEntry:       "AssetEntry",
	TypeWideAssetEntry:   "WideAssetEntry",
	TypeAssetAdjusted:    "AssetAdjusted",
	TypeEngineSettlement: "EngineSettlement",
	TypeDelisting:        "Delisting",
	TypePackedTexts:      "PackedTexts",
	TypeDecimalTrade:     "DecimalTrade",
	TypeDecimalBust:      "DecimalBust",
	TypeDecimalOrder:     "DecimalOrder",
	TypeDecimalTrigger:   "DecimalTrigger",
	TypeDecimalAmend:     "DecimalAmend",
	TypeDecimalCancel:    "DecimalCancel",
	TypeRejection:        "Rejection",
	TypeOtherEvent:       "OtherEvent",
	TypeTaggedTexts:      "TaggedTexts",
	TypeEngineTrade:      "EngineTrade",
	TypeEngineBust:       "EngineBust",
	TypeEngineOrder:      "EngineOrder",
	TypeEngineTrigger:    "EngineTrigger",
	TypeEngineAmend:      "EngineAmend",
	TypeEngineCancel:     "EngineCancel",
	TypeTradeUUIDs:       "TradeUUIDs",
}

// Known reports whether t is a type of this version.
func (t Type) Known() bool { return t > 0 && t < typeLimit }

// String returns the type's name, or "Type(n)" for an unknown one.
func (t Type) String() string {
	if t.Known() {
		return typeNames[t]
	}
	return fmt.Sprintf("Type(%d)", uint8(t))
}

// ParseType returns the type with the given name.
func ParseType(name string) (Type, error) {
	for t := Type(1); t < typeLimit; t++ {
		if typeNames[t] == name {
			return t, nil
		}
	}
	return 0, fmt.Errorf("record: unknown record type %q; known types are %v", name, typeNames[1:])
}

// Flags are the bits of a record's flags field.
type Flags uint16

// FlagLast marks the last record of a transaction. The records of a transaction are
// published together or not at all.
const FlagLast Flags = 1 << 0

const knownFlags = FlagLast

// Header is the part that all records share.
type Header struct {
	Version    uint8
	Type       Type
	Flags      Flags
	_          uint32
	Seq        uint64 // in the instrument's stream, from 1, without gaps
	GlobalSeq  uint64 // global sequence number, over all streams, from 1, without gaps except where a HistoryCut states one
	Time       int64  // Unix nanoseconds
	Instrument Symbol
}

// Record is one result of a request, such as a fill. Read the body through the method named after the record's type;
// any other method returns garbage.
type Record struct {
	Header
	Body [BodySize]byte
}

// Decoding errors, shared by this package and all packages above it. They are wrapped with the
// name of the object that was read.
var (
	// ErrVersion means that the bytes are intact, but have a version, type or flag that this build does not know. They must not
	// be repaired, skipped or deleted, so an error that wraps ErrVersion should not wrap ErrCorrupt too.
	ErrVersion = errors.New("written by a later release (upgrade the program that reads it): unknown version")
	// ErrCorrupt means that the bytes are not what was written.
	ErrCorrupt = errors.New("corrupt")
)

// Check returns an error unless r has a known version and type and a valid header. It does not look at the body.
func (r *Record) Check() error {
	if err := r.checkHeader(); err != nil {
		return err
	}
	return r.Instrument.Check()
}

// validHeader reports whether checkHeader returns nil. It is inlined.
func (r *Record) validHeader() bool {
	return r.Version == Version && r.Type.Known() && r.Flags&^knownFlags == 0 && r.Seq != 0 && r.GlobalSeq != 0
}

// checkHeader is Check without the instrument.
func (r *Record) checkHeader() error {
	switch {
	case r.Version != Version:
		return fmt.Errorf("record seq %d: %w %d (this build reads version %d)", r.Seq, ErrVersion, r.Version, Version)
	case !r.Type.Known() && !r.CarriesJournal():
		return fmt.Errorf("record seq %d: %w: record type %d", r.Seq, ErrVersion, uint8(r.Type))
	case r.Flags&^knownFlags != 0:
		return fmt.Errorf("record seq %d: %w: flags %#x", r.Seq, ErrVersion, uint16(r.Flags))
	case r.Seq == 0 || r.GlobalSeq == 0:
		return fmt.Errorf("record seq %d, global sequence number %d: %w: sequence numbers start at 1", r.Seq, r.GlobalSeq, ErrCorrupt)
	}
	return nil
}

// Begin sets version and type, and clears the flags, with one store of the whole word.
// After several small stores, a read of the whole word, as by a checksum, would stall
// until they have reached the cache.
func (h *Header) Begin(t Type) { *h.first() = Version | uint64(t)<<8 }

// SetLast sets FlagLast. Like Begin, it stores the whole word at once.
func (h *Header) SetLast() { *h.first() |= uint64(FlagLast) << 16 }

// first returns the header's first word: version, type, flags and the reserved bytes.
func (h *Header) first() *uint64 { return (*uint64)(unsafe.Pointer(h)) }

// Bytes returns the record's 128 bytes without copying them.
func (r *Record) Bytes() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(r)), Size)
}

// SliceBytes returns the bytes of rs without copying them.
func SliceBytes(rs []Record) []byte {
	if len(rs) == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&rs[0])), len(rs)*Size)
}

// View returns the records in b. It copies them only if b is not aligned for them. The
// length of b must be a multiple of Size. View checks neither versions nor checksums.
func View(b []byte) ([]Record, error) {
	if len(b)%Size != 0 {
		return nil, fmt.Errorf("record: %w: %d bytes are not a whole number of %d-byte records", ErrCorrupt, len(b), Size)
	}
	if len(b) == 0 {
		return nil, nil
	}
	p := unsafe.Pointer(&b[0])
	if uintptr(p)%unsafe.Alignof(Record{}) != 0 {
		rs := make([]Record, len(b)/Size)
		copy(SliceBytes(rs), b)
		return rs, nil
	}
	return unsafe.Slice((*Record)(p), len(b)/Size), nil
}
