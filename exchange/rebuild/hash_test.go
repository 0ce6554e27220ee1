package rebuild

import (
	"bytes"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
)

// A checkpoint's hash of the answers counts only until the next record.
func TestTheNotedHashOfTheAnswersExpires(t *testing.T) {
	f := newFlow(t, 1)
	for range 300 {
		f.step()
	}
	s, at := f.ex.Snapshot(), len(f.sink.Records())
	s.AnswersHash = "noted"
	b := resumed(t, encoded(t, s))
	if !b.HasHash(s.HashWith("noted")) || !b.HasHash(s.Hash()) || b.HasHash(s.HashWith("other")) {
		t.Error("the restored state is not compared by the noted hash and the real one")
	}
	for range 300 {
		f.step()
	}
	for _, r := range f.sink.Records()[at:] {
		if err := b.Add(&r); err != nil {
			t.Fatal(err)
		}
	}
	if s = f.ex.Snapshot(); b.HasHash(s.HashWith("noted")) || !b.HasHash(s.Hash()) {
		t.Error("the noted hash counts after further records")
	}
}

func resumed(t *testing.T, file []byte) *Rebuilder {
	t.Helper()
	_, s, err := checkpoint.Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b, err := After(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
