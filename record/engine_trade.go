package record

import (
	"bytes"
	"encoding/binary"
	"unsafe"
)

// EngineTrade is a foreign engine's trade or bust, with a volume or with a quantity. Its ids, side and offsets lie where a
// TradeExecuted has them. It needs no listing and no PriceUnit to be read.
//
// numbers has one of two layouts. Without a fee that names its asset, they are four int64: the price's units, the maker's and the taker's
// fee in minor units, and the quantity's units. Otherwise the last byte is withNamedFees, and the others have these, and then zeros:
//
//	varint  the price's units
//	varint  the quantity's units
//	        for the maker's fee, and then for the taker's:
//	varint    minor units
//	1 byte    0 if it names no asset, and then it ends here. Else its decimals plus one, and in the upper three bits the length of the name
//	varint    its units
//	          the asset's name. The taker's has the length 0 if it is the maker's
//
// Varints are signed, as in package encoding/binary. If the fees do not fit, each one that names its asset follows in an AssetEntry.
type EngineTrade struct {
	Header
	TradeID      uint64      // 48
	MakerOrderID uint64      // 56
	TakerOrderID uint64      // 64
	MakerAccount uint64      // 72
	TakerAccount uint64      // 80
	numbers      [32]byte    // 88
	TakerSide    Side        // 120
	MakerOffset  Offset      // 121
	TakerOffset  Offset      // 122
	scales       storedScale // 123: the price's in the lower four bits. The quantity's is in the upper, or 0 for a volume
	step         uint32      // 124: with a volume TradeNumbers.Unit, and otherwise the storedLot
}

const (
	layoutAt = 31 // in EngineTrade.numbers
	// withNamedFees cannot be the highest byte of a quantity, which is not negative.
	withNamedFees = 0xff

	feeDecimalsBits = 5
	feeAssetMax     = 1<<(8-feeDecimalsBits) - 1 // bytes
)

var (
	_ = [1]struct{}{}[Size-unsafe.Sizeof(EngineTrade{})]
	_ = [1]struct{}{}[unsafe.Offsetof(TradeExecuted{}.TakerAccount)-unsafe.Offsetof(EngineTrade{}.TakerAccount)]
	_ = [1]struct{}{}[unsafe.Offsetof(TradeExecuted{}.TakerOffset)-unsafe.Offsetof(EngineTrade{}.TakerOffset)]
)

// EngineTrade views r, for whose Type IsEngineTrade is true.
func (r *Record) EngineTrade() *EngineTrade { return (*EngineTrade)(unsafe.Pointer(r)) }

// IsEngineTrade reports whether records of the type have the body EngineTrade.
func (t Type) IsEngineTrade() bool { return t == TypeEngineTrade || t == TypeEngineBust }

// TradeNumbers are the numbers of an EngineTrade.
type TradeNumbers struct {
	Price, Quantity Number
	Lot             Number // of the instrument at that time, if the engine gave a quantity
	// Unit is 0 unless the engine gave a volume. The quantity then counts lots. The price has the decimals of the instrument's
	// PriceUnit, with trailing zeros, and its units are a multiple of Unit.
	Unit               uint32
	MakerFee, TakerFee TradeFee
}

// Volume returns the quantity in lots, or 0 unless that is whole.
func (n *TradeNumbers) Volume() int64 {
	if n.Unit != 0 {
		return n.Quantity.Units
	}
	lots, _ := n.Quantity.Lots(n.Lot)
	return lots
}

// TradeFee is one side's fee in an EngineTrade.
type TradeFee struct {
	MinorUnits int64  // of the currency; 0 if the fee is in another asset, or is no whole number of them
	Asset      Symbol // zero if the fee names none, or follows in an AssetEntry
	Units      int64  // of the asset, in 10^-Decimals
	Decimals   uint8  // up to UnstatedDecimals
}

// IsNamed reports whether the fee has its asset and its exact amount.
func (f *TradeFee) IsNamed() bool { return f.Asset[0] != 0 }

// HasNamedFees reports whether one of the fees in Numbers IsNamed.
func (b *EngineTrade) HasNamedFees() bool { return b.numbers[layoutAt] == withNamedFees }

// SetNumbers sets what Numbers returns. If the named fees do not fit, it keeps only the minor units of both, and returns false.
func (b *EngineTrade) SetNumbers(n *TradeNumbers) (hasAll bool) {
	price, ofPrice := n.Price.stored()
	quantity, ofQuantity := n.Quantity.stored()
	b.scales, b.step = ofPrice, n.Unit
	if n.Unit == 0 {
		b.scales, b.step = ofPrice|ofQuantity<<4, uint32(storeLot(n.Lot))
	}
	namesAsset := n.MakerFee.IsNamed() || n.TakerFee.IsNamed()
	if namesAsset && b.setWithNamedFees(n) {
		return true
	}
	*b.words() = [4]int64{price, n.MakerFee.MinorUnits, n.TakerFee.MinorUnits, quantity}
	return !namesAsset
}

func (b *EngineTrade) words() *[4]int64 { return (*[4]int64)(unsafe.Pointer(&b.numbers)) }

func (b *EngineTrade) setWithNamedFees(n *TradeNumbers) (fits bool) {
	if n.MakerFee.Asset[feeAssetMax] != 0 || n.TakerFee.Asset[feeAssetMax] != 0 {
		return false
	}
	var room [6*binary.MaxVarintLen64 + 2*(1+feeAssetMax)]byte
	packed := binary.AppendVarint(binary.AppendVarint(room[:0], n.Price.Units), n.Quantity.Units)
	packed = n.TakerFee.appendTo(n.MakerFee.appendTo(packed, Symbol{}), n.MakerFee.Asset)
	if len(packed) > layoutAt {
		return false
	}
	b.numbers = [len(b.numbers)]byte{layoutAt: withNamedFees}
	copy(b.numbers[:], packed)
	return true
}

// appendTo leaves out the name of the asset if it is that of the previous fee.
func (f *TradeFee) appendTo(packed []byte, previous Symbol) []byte {
	packed = binary.AppendVarint(packed, f.MinorUnits)
	if !f.IsNamed() {
		return append(packed, 0)
	}
	var name []byte
	if f.Asset != previous {
		name = f.Asset[:bytes.IndexByte(f.Asset[:], 0)]
	}
	packed = append(packed, byte(len(name))<<feeDecimalsBits|(f.Decimals+1))
	return append(binary.AppendVarint(packed, f.Units), name...)
}

// Numbers returns the price, the quantity and the fees.
func (b *EngineTrade) Numbers() (n TradeNumbers) {
	var price, quantity int64
	if b.HasNamedFees() {
		in := numberReader{b.numbers[:layoutAt]}
		price = in.varint()
		quantity = in.varint()
		in.fee(&n.MakerFee, Symbol{})
		in.fee(&n.TakerFee, n.MakerFee.Asset)
	} else {
		w := b.words()
		price, n.MakerFee.MinorUnits, n.TakerFee.MinorUnits, quantity = w[0], w[1], w[2], w[3]
	}
	n.Price = (b.scales & 0xf).of(price)
	if b.isInLots() {
		n.Quantity, n.Unit = Number{Units: quantity, IsStated: true}, b.step
	} else {
		n.Quantity, n.Lot = (b.scales >> 4).of(quantity), storedLot(b.step).number()
	}
	return n
}

func (b *EngineTrade) isInLots() bool { return b.scales>>4 == 0 }

// numberReader reads zeros after its end.
type numberReader struct{ rest []byte }

func (in *numberReader) take(length int) (taken []byte) {
	length = min(length, len(in.rest))
	taken, in.rest = in.rest[:length], in.rest[length:]
	return taken
}

func (in *numberReader) varint() int64 {
	v, length := binary.Varint(in.rest)
	in.take(max(length, 0))
	return v
}

func (in *numberReader) fee(f *TradeFee, previous Symbol) {
	f.MinorUnits = in.varint()
	head := in.take(1)
	if len(head) == 0 || head[0] == 0 {
		return
	}
	f.Decimals, f.Units = head[0]&(1<<feeDecimalsBits-1)-1, in.varint()
	name := in.take(int(head[0] >> feeDecimalsBits))
	if len(name) == 0 {
		f.Asset = previous
	}
	copy(f.Asset[:], name)
}

func (b *EngineTrade) fields() []Field {
	n := b.Numbers()
	return []Field{
		{"trade_id", b.TradeID}, {"maker_order_id", b.MakerOrderID}, {"taker_order_id", b.TakerOrderID},
		{"maker_account", b.MakerAccount}, {"taker_account", b.TakerAccount},
		{"price", n.Price.String()}, {"quantity", n.Quantity.String()}, {"maker_fee", n.MakerFee.MinorUnits}, {"taker_fee", n.TakerFee.MinorUnits},
		{"taker_side", b.TakerSide.String()}, {"maker_offset", b.MakerOffset.String()}, {"taker_offset", b.TakerOffset.String()},
		{"lot", n.Lot.String()}, {"unit", uint64(n.Unit)},
		{"maker_fee_amount", n.MakerFee.amount()}, {"maker_fee_asset", n.MakerFee.Asset.String()},
		{"taker_fee_amount", n.TakerFee.amount()}, {"taker_fee_asset", n.TakerFee.Asset.String()},
	}
}

func (f *TradeFee) amount() string {
	return Number{f.Units, f.Decimals, f.IsNamed() && f.Decimals != UnstatedDecimals}.String()
}
