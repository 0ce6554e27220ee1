//go:build linux

package writer

import (
	"errors"
	"testing"
)

func TestOnlyImportedTradesMayLackAnID(t *testing.T) {
	one := Decimal{Units: 1}
	w, err := Open(t.Context(), Options{Dir: t.TempDir(), BacklogBytes: backlogBytesMin, Pairs: []Pair{{Instrument: "A", Tick: one}}})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	publish := func() error {
		return w.Publish(1, Entries{Len: 1, Stage: func(e *Encoder) error {
			Stager[Decimal]{e}.Trade(&Trade[Decimal]{Instrument: "A", Price: one, Volume: 1})
			return e.fault
		}})
	}
	if err := publish(); !errors.Is(err, ErrInvalid) {
		t.Errorf("an engine's trade: %v", err)
	}
	if err := errors.Join(w.Claim("history-a"), publish()); err != nil {
		t.Errorf("an imported trade: %v", err)
	}
	if err := w.Claim(""); !errors.Is(err, ErrOtherEngine) {
		t.Errorf("an engine without a name: %v", err)
	}
}
