package record

import (
	"errors"
	"slices"
	"testing"
)

func TestDeprecatedUnpackRecords(t *testing.T) {
	want, got := run(5), make([]Record, 5)
	packed, _ := PackRecords(nil, want)
	n, err := UnpackRecords(got, want[0].Instrument, want[0].Seq, append(packed, "more"...))
	if err != nil || n != len(packed) || !slices.Equal(got, want) {
		t.Errorf("used %d of %d bytes: %v, %v", n, len(packed), err, got)
	}
	if _, err := UnpackRecords(got, want[0].Instrument, want[0].Seq, packed[:len(packed)-1]); !errors.Is(err, ErrCorrupt) {
		t.Errorf("truncated input: %v", err)
	}
}
