package anyevent

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// Values are an event's fields and those of its body, by their names in the .proto files. "type" has the name of the body.
//
// A value is "" if it is absent, 0 or false, but a stated position of 0 is "0". A trade without a taker has the taker_side "none".
// A decimal is as Plain returns it, so its 0 is "0". An enumeration has its name, such as
// "SIDE_BUY". The data is in hexadecimal, and the fields are the JSON that the lake has.
type Values map[string]string

var (
	amounts = []string{"maker_fee", "taker_fee", "balance", "frozen", "margin", "realised", "fees", "amount", "total", "locked"}
	prices  = []string{"price", "old_price", "trigger_price"}
	// volumeOf has the field in lots for each quantity.
	volumeOf = map[string]string{"quantity": "volume", "old_quantity": "old_volume", "display_quantity": "display"}
	// numberOf has the number that each text may stand in for.
	numberOf = map[string]string{
		"trade_text": "trade_id", "order_text": "order_id", "maker_order_text": "maker_order_id", "taker_order_text": "taker_order_id",
		"account_text": "account", "maker_account_text": "maker_account", "taker_account_text": "taker_account", "reference_text": "reference",
	}
)

// Plain drops the trailing zeros of a decimal.
func Plain(text string) string {
	if !strings.Contains(text, ".") {
		return text
	}
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

func (v Values) add(m protoreflect.Message) Values {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		name, value := string(f.Name()), m.Get(f)
		switch {
		case isMessage(f) && m.Has(f):
			v["type"] = name
			v.add(value.Message())
		case isMessage(f):
		case !m.Has(f):
			v[name] = ""
		case f.IsMap():
			own := make(map[string]string)
			value.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				own[key.String()] = value.String()
				return true
			})
			v[name] = record.MakeOwnFields(own).String()
		case f.Enum() != nil:
			v[name] = string(f.Enum().Values().ByNumber(value.Enum()).Name())
		case f.Kind() == protoreflect.BytesKind:
			v[name] = fmt.Sprintf("%x", value.Bytes())
		case slices.Contains(amounts, name), slices.Contains(prices, name), volumeOf[name] != "":
			v[name] = Plain(value.String())
		default:
			v[name] = value.String()
		}
	}
	return v
}

// fill sets a field that the event has and leaves absent.
func (v Values) fill(name, value string) {
	if present, has := v[name]; has && present == "" {
		v[name] = value
	}
}

// Want returns what an event of a Source says: what was sent, the numbers of textual ids, and the volumes of whole lots.
// It has no quantity for a volume, and no asset where none was named.
func Want(sent *pb.Event) Values {
	v := Values{}.add(sent.ProtoReflect())
	for text, number := range numberOf {
		if v[text] != "" {
			v.fill(number, fmt.Sprint(record.TextID(v[text])))
		}
	}
	if text := v["client_order_text"]; text != "" {
		number, _ := clientid.Of(text)
		v.fill("client_order_id", fmt.Sprint(number))
	}
	for quantity, volume := range volumeOf {
		if sent.Instrument == WithLot {
			v.fill(volume, wholeLots(v[quantity]))
		}
	}
	for _, position := range positions {
		if v.take(position + "_is_zero") {
			v[position] = "0"
		}
	}
	v.joinSide()
	return v
}

var positions = []string{"long", "short"}

// take removes a flag, and reports whether it was set.
func (v Values) take(flag string) bool {
	isSet := v[flag] != ""
	delete(v, flag)
	return isSet
}

func (v Values) joinSide() {
	v.take("taker_side_unknown")
	if v.take("no_taker") {
		v["taker_side"] = "none"
	}
}

func wholeLots(quantity string) string {
	lots, isStated := new(big.Rat).SetString(quantity)
	if !isStated {
		return ""
	}
	lot, _ := new(big.Rat).SetString(Lot)
	text := lots.Quo(lots, lot).RatString()
	if !lots.IsInt() || lots.Sign() <= 0 || len(text) > record.NumberDigitsMax {
		return ""
	}
	return text
}

// ofTheFeed are the fields that say where an event is and how to read it.
var ofTheFeed = []string{"global_seq", "time", "seq", "as_sent", "undoes", "undoes_nothing", "lacks_today"}

// CheckFeed returns an error unless the feed's event has each value of the one that was sent, and no other.
func CheckFeed(sent *pb.Event, event *feedpb.Event) error {
	want, got := Want(sent), Values{}.add(event.ProtoReflect())
	kind := want["type"]
	got["type"] = event.Type
	got.joinSide()
	for _, position := range positions {
		if !got.take("lacks_" + position) {
			got.fill(position, "0")
		}
	}
	if trade := cmp.Or(sent.GetTrade(), sent.GetBust()); trade != nil && sent.Instrument == WithLot { // by its listing
		lot, _ := new(big.Rat).SetString(Lot)
		want.fill("quantity", Plain(lot.Mul(lot, big.NewRat(trade.Volume, 1)).FloatString(len(Lot))))
		want["currency"] = "USD"
	}
	if kind == "delisting" {
		want["delisted"] = "true"
	}
	var faults []error
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if _, has := got[name]; !has {
			faults = append(faults, fmt.Errorf("the feed's %s has no field %s", kind, name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if got[name] != want[name] && !slices.Contains(ofTheFeed, name) {
			faults = append(faults, fmt.Errorf("%s %s is %.200q, not %.200q", kind, name, got[name], cmp.Or(want[name], "absent")))
		}
	}
	return errors.Join(faults...)
}
