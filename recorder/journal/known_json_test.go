package journal

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestKnownSurvivesJSON(t *testing.T) {
	for _, seqs := range []map[string]uint64{nil, {}, {"IF2601": 1<<64 - 1, `a"b\c`: 2, "沪深\n": 3, "<&>": 0}} {
		want, got := Known{GlobalSeq: 7, LastSeqs: seqs}, Known{}
		text, err := json.MarshalIndent(want, "", "  ")
		if err == nil {
			err = json.Unmarshal(text, &got)
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v came back as %v from %s: %v", want, got, text, err)
		}
	}
}
