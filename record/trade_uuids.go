package record

import "unsafe"

// TradeUUIDs directly follows an EngineTrade whose only texts are five UUIDs, with hyphens and in small letters. As PackedTexts
// they would take two records.
type TradeUUIDs struct {
	Header
	ids [tradeTexts][uuidSize]byte // 48: in the order of packedTopics
}

const tradeTexts = 5

var _ = [1]struct{}{}[Size-unsafe.Sizeof(TradeUUIDs{})]

// TradeUUIDs views r, whose Type is TypeTradeUUIDs.
func (r *Record) TradeUUIDs() *TradeUUIDs { return (*TradeUUIDs)(unsafe.Pointer(r)) }

func (b *TradeUUIDs) fields() (fields []Field) {
	for i, name := range [tradeTexts]string{"trade_text", "maker_order_text", "taker_order_text", "maker_account_text", "taker_account_text"} {
		fields = append(fields, Field{name, string(appendUUID(nil, &b.ids[i], 0))})
	}
	return fields
}

const packedUUIDSize = 1 + uuidSize

func (p *Packer) hasOnlyUUIDs() bool {
	if len(p.packed) != tradeTexts*packedUUIDSize {
		return false
	}
	for i := range tradeTexts {
		if p.packed[i*packedUUIDSize] != tagUUID {
			return false
		}
	}
	return true
}

func (p *Packer) takeUUIDs(b *TradeUUIDs) {
	for i := range b.ids {
		b.ids[i] = [uuidSize]byte(p.packed[i*packedUUIDSize+1:])
	}
	p.Reset()
}

func (d *Details) addUUIDs(b *TradeUUIDs) error {
	for i := range b.ids {
		from := len(d.text)
		d.text = appendUUID(d.text, &b.ids[i], 0)
		if !d.keep(packedTopics[i], from, true) {
			return errMalformedTexts
		}
	}
	return nil
}
