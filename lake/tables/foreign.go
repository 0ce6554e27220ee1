package tables

// Only a foreign engine's records become the rows of this file.

import (
	"bytes"
	"fmt"
	"math/big"
	"sync"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
)

// priceUnit is a row of the table price_units: what the ticks of its instrument count for the rest of its transaction.
type priceUnit struct {
	Head
	Unit     Price `parquet:"unit,dict,decimal(12:38)"`
	Size     int64 `parquet:"size,dict"` // of 10^-decimals
	Decimals int32 `parquet:"decimals,dict"`
}

func scaleOfUnit(u *record.PriceUnit) Scale {
	return ScaleOf(&record.InstrumentListed{TickSize: u.Size, Decimals: u.Decimals})
}

func (u *priceUnit) set(r *record.Record, _ Scale) {
	b := r.PriceUnit()
	u.Unit, u.Size, u.Decimals = scaleOfUnit(b).price(1), int64(b.Size), int32(b.Decimals)
}

func (u *priceUnit) recordType() (record.Type, error) { return record.TypePriceUnit, nil }

func (u *priceUnit) restore(r *record.Record) error {
	b := r.PriceUnit()
	b.Size, b.Decimals = uint32(u.Size), uint8(u.Decimals)
	return nil
}

// packedTexts is a row of the table packed_texts, for texts that are no own values of their event. Queries find its texts in the derived columns of the event.
type packedTexts struct {
	Head
	EventGlobalSeq int64  `parquet:"event_global_seq,delta"`
	Packed         []byte `parquet:"packed"`          // the body of a record.PackedTexts, without zeros at its end
	Tagged         bool   `parquet:"tagged,optional"` // it is a record.TaggedTexts instead
}

func (p *packedTexts) set(r *record.Record, _ Scale) {
	p.EventGlobalSeq, p.Packed = p.GlobalSeq-int64(r.Back()), bytes.TrimRight(r.Body[:], "\x00")
	p.Tagged = r.Type == record.TypeTaggedTexts
}

func (p *packedTexts) recordType() (record.Type, error) {
	if p.Tagged {
		return record.TypeTaggedTexts, nil
	}
	return record.TypePackedTexts, nil
}

func (p *packedTexts) restore(r *record.Record) error {
	if len(p.Packed) > len(r.Body) {
		return fmt.Errorf("%w: packed texts of %d bytes", record.ErrCorrupt, len(p.Packed))
	}
	copy(r.Body[:], p.Packed)
	if p.Tagged {
		return r.TaggedTexts().Verify()
	}
	return r.PackedTexts().Verify()
}

// assetEntry is a row of the table asset_entries: a deposit, withdrawal, adjustment, balance or fee in a named asset.
type assetEntry struct {
	Head
	Event          string   `parquet:"event,dict"`
	Account        int64    `parquet:"account,dict"`
	Asset          string   `parquet:"asset,dict"`
	Amount         [16]byte `parquet:"amount,decimal(18:38)"`
	Locked         [16]byte `parquet:"locked,decimal(18:38)"`  // of a balance
	Reference      int64    `parquet:"reference,delta"`        // of a fee, the trade's id
	EventGlobalSeq int64    `parquet:"event_global_seq,delta"` // of a fee, that of its trade or bust; else its own
	AmountUnits    int64    `parquet:"amount_units,delta"`     // 0 beyond 64 bits
	AmountDecimals int32    `parquet:"amount_decimals,dict"`
	LockedUnits    int64    `parquet:"locked_units,delta"`
	LockedDecimals int32    `parquet:"locked_decimals,dict"`
}

// assetEvents uses the words of cash_movements.
var assetEvents = names{
	record.AssetDeposit: "deposit", record.AssetWithdrawal: "withdraw", record.AssetBalance: "balance",
	record.AssetMakerFee: "maker-fee", record.AssetTakerFee: "taker-fee", record.AssetAdjustment: "adjustment",
}

// AssetNames holds the names of the assets whose entries have a digest. One goroutine may learn while others write tables.
type AssetNames struct {
	names  sync.Map      // by record.Symbol
	sought record.Symbol // of the last entry, until its name is complete
	pieces string
}

// Learn keeps the name that the notes after an entry state. Pass it all records in order.
func (n *AssetNames) Learn(r *record.Record) {
	switch {
	case r.Type.IsAssetEntry():
		n.sought, n.pieces = r.AssetEntry().Asset, ""
	case r.IsNote() && (r.Note().Topic == record.TopicAsset || r.Note().Topic == record.TopicTakerAsset):
		n.pieces += r.Note().Piece()
		if symbol, _ := record.AssetSymbol(n.pieces); symbol == n.sought {
			n.names.LoadOrStore(symbol, n.pieces)
		}
	}
}

// of may return a string that shares its memory with symbol.
func (n *AssetNames) of(symbol *record.Symbol) string {
	if n != nil && symbol[0] == '~' {
		if name, known := n.names.Load(*symbol); known {
			return name.(string)
		}
	}
	name := bytes.TrimRight(symbol[:], "\x00")
	return unsafe.String(unsafe.SliceData(name), len(name))
}

// WithAssets returns the scale with the names of assets.
func (s Scale) WithAssets(names *AssetNames) Scale {
	s.assets = names
	return s
}

// assetPower returns how many units of 10^-record.AssetDecimalsMax are in one of 10^-decimals.
func assetPower(decimals uint8) uint64 {
	return powers[record.AssetDecimalsMax-min(decimals, record.AssetDecimalsMax)]
}

// wrap is the range of a column of 128 bits, by which a negative number is raised.
var wrap = new(big.Int).Lsh(big.NewInt(1), 128)

// assetAmount converts units of 10^-decimals to a decimal with record.AssetDecimalsMax digits after the point. It also
// returns the units if they fit into 64 bits, and else 0.
func assetAmount(low, high int64, decimals uint8) (amount [16]byte, units int64) {
	if high == 0 {
		return Scale{tick: 1, power: assetPower(decimals)}.price(low), low
	}
	wide := record.JoinUnits(low, high)
	wide.Mod(wide.Mul(wide, new(big.Int).SetUint64(assetPower(decimals))), wrap).FillBytes(amount[:])
	return amount, 0
}

// assetUnits is the inverse of assetAmount.
func assetUnits(amount [16]byte, units int64, decimals uint8) (low, high int64) {
	if units != 0 || amount == [16]byte{} {
		return units, 0
	}
	wide := new(big.Int).SetBytes(amount[:])
	if isNegative := int8(amount[0]) < 0; isNegative {
		wide.Sub(wide, wrap)
	}
	return record.SplitUnits(wide.Quo(wide, new(big.Int).SetUint64(assetPower(decimals))))
}

func (a *assetEntry) set(r *record.Record, s Scale) {
	b := r.AssetEntry()
	a.Event, a.Account, a.Asset = assetEvents.of(uint8(b.Kind)), int64(b.Account), s.assets.of(&b.Asset)
	a.Amount, a.AmountUnits = assetAmount(b.Amount, b.AmountHigh, b.Decimals)
	a.Locked, a.LockedUnits = assetAmount(b.Locked, b.LockedHigh, b.LockedDecimals)
	a.AmountDecimals, a.LockedDecimals = int32(b.Decimals), int32(b.LockedDecimals)
	a.Reference, a.EventGlobalSeq = int64(b.Reference), a.GlobalSeq-int64(b.Back)
}

func (a *assetEntry) recordType() (record.Type, error) { return record.TypeAssetEntry, nil }

func (a *assetEntry) restore(r *record.Record) error {
	kind, err := assetEvents.number(a.Event)
	if err != nil {
		return err
	}
	b := r.AssetEntry()
	b.Kind, b.Account, b.Reference, b.Back = record.AssetKind(kind), uint64(a.Account), uint64(a.Reference), uint32(a.GlobalSeq-a.EventGlobalSeq)
	b.Decimals, b.LockedDecimals = uint8(a.AmountDecimals), uint8(a.LockedDecimals)
	b.Amount, b.AmountHigh = assetUnits(a.Amount, a.AmountUnits, b.Decimals)
	b.Locked, b.LockedHigh = assetUnits(a.Locked, a.LockedUnits, b.LockedDecimals)
	b.Asset, _ = record.AssetSymbol(a.Asset)
	b.SetType()
	return nil
}
