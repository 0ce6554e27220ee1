package countinghouse

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
)

// A new field of an entry must not get lost on its way to a sidecar.
func TestEachFieldOfAnEntryChangesItsEvent(t *testing.T) {
	meanings := make(map[string]string) // by the encoded event
	note := func(entry Entry, meaning string) {
		events, err := eventsOf([]Entry{entry})
		if err != nil {
			t.Fatalf("%s: %v", meaning, err)
		}
		encoded, err := proto.Marshal(events[0])
		if other := meanings[string(encoded)]; err != nil || other != "" {
			t.Errorf("%s is sent like %s: %v", meaning, other, err)
		}
		meanings[string(encoded)] = meaning
	}
	for _, zero := range []Entry{
		Trade{}, Bust{}, Order{}, Triggered{}, Cancel{}, Amend{}, Rejection{}, AccountUpdate{}, Account{}, Deposit{}, Withdrawal{}, Balance{},
		Adjustment{}, TradingState{}, Settlement{}, Delisting{}, Other{},
	} {
		kind := reflect.TypeOf(zero)
		note(zero, kind.Name())
		for field := range kind.Fields() {
			entry := reflect.New(kind)
			state(entry.Elem().FieldByIndex(field.Index))
			note(entry.Interface().(Entry), kind.Name()+"."+field.Name)
		}
	}
}

func state(field reflect.Value) {
	switch field.Interface().(type) {
	case Decimal:
		field.Set(reflect.ValueOf(MustDecimal("0")))
	case Fields:
		field.Set(reflect.ValueOf(FieldsOf(map[string]string{"a": "b"})))
	case string:
		field.SetString("a")
	case bool:
		field.SetBool(true)
	default:
		field.Set(reflect.ValueOf(1).Convert(field.Type()))
	}
}
