package record

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/big"
	"unsafe"
)

// This file has the records that only a foreign engine's writer makes.

// PriceUnit states what the prices of its stream count, from this record to the end of its transaction. Without one,
// they count ticks of the stream's first listing, whatever later listings say.
//
// The unit divides all ticks that the instrument has had, because orders outlive a change of the tick. Each transaction
// repeats it, so a reader can begin anywhere, and one that knows no PriceUnit stops before it shows a wrong price.
type PriceUnit struct {
	Header
	Size     uint32 // 48: in units of 10^-Decimals
	Decimals uint8  // 52
	_        [75]byte
}

// Delisting ends the stream of an instrument, until that is listed again. A shard keeps a stream's last record for good, so
// this one states what a new listing must continue. Its fields lie where the lake's row of a TradingState keeps them.
type Delisting struct {
	Header
	_            byte
	Delisted     uint8 // 49: always 1
	_            [14]byte
	UnitSize     uint32 // 64: see PriceUnit
	TickSize     uint32 // 68: of the first listing
	_            [32]byte
	UnitDecimals uint8 // 104
	TickDecimals uint8 // 105
	_            [6]byte
	Terms        [8]byte // 112: a digest of name, base, quote and lot, in hexadecimal
	_            [8]byte
}

// Delisting views r, whose Type is TypeDelisting.
func (r *Record) Delisting() *Delisting { return (*Delisting)(unsafe.Pointer(r)) }

// AssetKind says what an AssetEntry states.
type AssetKind uint8

// The kinds of an AssetEntry.
const (
	AssetDeposit    AssetKind = 1
	AssetWithdrawal AssetKind = 2
	AssetBalance    AssetKind = 3 // after the transaction
	AssetMakerFee   AssetKind = 4 // of a trade or a bust, whose own MakerFee is 0 unless it has the same amount of the currency
	AssetTakerFee   AssetKind = 5
	AssetAdjustment AssetKind = 6 // added to a balance; it may be negative
)

var assetKindNames = []string{AssetDeposit: "deposit", AssetWithdrawal: "withdrawal", AssetBalance: "balance", AssetMakerFee: "maker-fee", AssetTakerFee: "taker-fee", AssetAdjustment: "adjustment"}

// String returns the kind's name, such as "maker-fee", or the number of an unknown kind.
func (k AssetKind) String() string { return nameOf(assetKindNames, uint8(k)) }

// AssetDecimalsMax is the most decimals of an amount in an AssetEntry.
const AssetDecimalsMax = 18

// AssetEntry is an amount of a named asset, with its own decimals. A fee follows its trade or bust in the instrument's
// stream. The other kinds are in AccountStream.
type AssetEntry struct {
	Header
	Account        uint64    // 48
	Amount         int64     // 56: units of 10^-Decimals; above 0 in a deposit or withdrawal
	Locked         int64     // 64: units of 10^-LockedDecimals; the part of a balance that orders hold
	Reference      uint64    // 72: the engine's id of a deposit or withdrawal, or the trade id of a fee
	Asset          Symbol    // 80: see AssetSymbol
	Back           uint32    // 96: a fee's seq less that of its trade; 0 for other kinds
	Kind           AssetKind // 100
	Decimals       uint8     // 101
	LockedDecimals uint8     // 102
	_              byte
	AmountHigh     int64 // 104: the amount has this many times 2^64 more units
	LockedHigh     int64 // 112
	_              [8]byte
}

// AssetWholeDigitsMax is the most digits before the point of an amount in an AssetEntry.
const AssetWholeDigitsMax = 20

// JoinUnits returns low + high × 2^64.
func JoinUnits(low, high int64) *big.Int {
	units := big.NewInt(high)
	return units.Add(units.Lsh(units, 64), big.NewInt(low))
}

// SplitUnits is the inverse of JoinUnits for up to 38 digits. high is 0 if the units fit into low.
func SplitUnits(units *big.Int) (low, high int64) {
	low = int64(new(big.Int).And(units, new(big.Int).SetUint64(math.MaxUint64)).Uint64())
	rest := new(big.Int).Sub(units, big.NewInt(low))
	return low, rest.Rsh(rest, 64).Int64()
}

// PriceUnit views r, whose Type is TypePriceUnit.
func (r *Record) PriceUnit() *PriceUnit { return (*PriceUnit)(unsafe.Pointer(r)) }

// IsAssetEntry reports whether records of the type have the body AssetEntry.
func (t Type) IsAssetEntry() bool {
	return t == TypeAssetEntry || t == TypeWideAssetEntry || t == TypeAssetAdjusted
}

// SetType chooses the type for the entry's content. An amount beyond 64 bits and an asset's digest need
// TypeWideAssetEntry, so that a reader which knows neither stops before it shows a wrong balance.
func (b *AssetEntry) SetType() {
	switch {
	case b.Kind == AssetAdjustment:
		b.Type = TypeAssetAdjusted
	case b.AmountHigh != 0 || b.LockedHigh != 0 || b.Asset[0] == derivedMark:
		b.Type = TypeWideAssetEntry
	default:
		b.Type = TypeAssetEntry
	}
}

// AssetEntry views r, for whose Type IsAssetEntry is true.
func (r *Record) AssetEntry() *AssetEntry { return (*AssetEntry)(unsafe.Pointer(r)) }

func (b *AssetEntry) fields() []Field {
	fields := []Field{
		{"account", b.Account}, {"amount", b.Amount}, {"locked", b.Locked}, {"reference", b.Reference}, {"asset", b.Asset.String()},
		{"back", uint64(b.Back)}, {"kind", b.Kind.String()}, {"decimals", uint64(b.Decimals)}, {"locked_decimals", uint64(b.LockedDecimals)},
	}
	if b.AmountHigh != 0 {
		fields[1].Value = JoinUnits(b.Amount, b.AmountHigh).String()
	}
	if b.LockedHigh != 0 {
		fields[2].Value = JoinUnits(b.Locked, b.LockedHigh).String()
	}
	return fields
}

var (
	_ = [1]struct{}{}[Size-unsafe.Sizeof(PriceUnit{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(Delisting{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(AssetEntry{})]
	_ = [1]struct{}{}[unsafe.Offsetof(AccountOpened{}.Account)-unsafe.Offsetof(AssetEntry{}.Account)]
)

// The topics of notes about one event. They follow its record in its stream. Note.Before is the distance to that
// record, and After and Account are 0. From feature level 6 on, PackedTexts hold all but the names of assets.
const (
	TopicTradeText        Topic = 't'
	TopicOrderText        Topic = 'o'
	TopicMakerOrderText   Topic = 'm'
	TopicTakerOrderText   Topic = 'k'
	TopicAccountText      Topic = 'a'
	TopicMakerAccountText Topic = 'b'
	TopicTakerAccountText Topic = 'c'
	TopicReferenceText    Topic = 'r'
	TopicData             Topic = 'd' // the engine's own bytes; notes have them in standard base64 with padding
	TopicAsset            Topic = 'n' // the name of an asset that is no symbol, also of a maker's fee
	TopicTakerAsset       Topic = 'q'
	TopicCause            Topic = 'w' // the reason of an adjustment
	TopicInstrument       Topic = 'i' // the name of the instrument that an adjustment is for
)

// TopicStatedZero is the topic of an empty note, at any feature level. It follows an event in ticks that may leave a price out, and has
// stated it as 0: a cancel, a market order, or an amend with that old price.
const TopicStatedZero Topic = 'z'

// OfEvent reports whether notes of the topic are about one event.
func (t Topic) OfEvent() bool { return t >= 'a' && t <= 'z' }

// The topics of the catalog in AccountStream; see package recorder/catalog. Note.Before and After count the other pieces
// of the same text.
const (
	TopicTerms    Topic = 'L' // "NAME TICK UNIT BASE QUOTE LOT"; the last three may be empty; U+001F stands for a space in a name
	TopicOwner    Topic = 'O' // the participant of Note.Account, which was opened earlier; or a catalog.Label
	TopicRestated Topic = 'E' // the seq from which on the stream states all terms and owners
)

// TextID returns the number that stands for a textual id, from 1 to 2^63-1. A decimal number in that range stands for
// itself. For another text it is the first 8 bytes of its SHA-256, big-endian, halved.
func TextID(text string) uint64 {
	var short [128]byte // keeps the text off the heap
	b := append(short[:0], text...)
	if n, ok := plainNumber(b); ok {
		return n
	}
	sum := sha256.Sum256(b)
	return max(binary.BigEndian.Uint64(sum[:])>>1, 1)
}

// IsHash reports whether an id is large enough to be the TextID of a text that is no number. One text in eight million has a smaller one.
func IsHash(id uint64) bool { return id >= 1<<40 }

func plainNumber(text []byte) (n uint64, ok bool) {
	if len(text) == 0 || len(text) > len("9223372036854775807") || text[0] == '0' {
		return 0, false
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, n <= math.MaxInt64
}
