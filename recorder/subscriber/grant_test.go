package subscriber

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestAnotherProcessReadsTheWholeGrant(t *testing.T) {
	for _, known := range []Known{{}, {GlobalSeq: 9, LastSeqs: map[string]uint64{"IF2501": 4, "IC2501": 5}}} {
		dir, want, got := t.TempDir(), NewGrant(testMap(), 2, 3, ownName, known), new(Grant)
		if err := want.Write(dir); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, grantName))
		if err == nil {
			err = json.Unmarshal(text, got)
		}
		if err != nil || !reflect.DeepEqual(got, want) || bytes.Count(text, []byte(`"known"`)) != 1 {
			t.Errorf("%+v was written as %s: %v", want, text, err)
		}
	}
}
