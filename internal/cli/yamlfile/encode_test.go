package yamlfile

import (
	"reflect"
	"testing"

	released "sigs.k8s.io/yaml"
)

// Earlier releases wrote and read shard maps with another library. A name that looks like a number must stay text.
func TestEncodeWritesWhatEarlierReleasesWrote(t *testing.T) {
	type shard struct {
		Name        string   `json:"name"`
		Instruments []string `json:"instruments"`
		Patterns    []string `json:"patterns,omitempty"`
	}
	type file struct {
		Shards []shard `json:"shards"`
	}
	want := file{[]shard{{Name: "none"}, {Name: "on", Patterns: []string{"*", "IO26*"}, Instruments: []string{
		"IF2501", "000001", "600519", "1e3", "0x1F", "1_000", "12:30", "NO", "y", "null", "~", "true", ".inf", "2025-01-02", "ETH/USD", "[::1]:7100", "a: b", "#1", "螺纹",
	}}}}
	text, err := Encode(want)
	if err != nil {
		t.Fatal(err)
	}
	if old, err := released.Marshal(want); err != nil || string(old) != string(text) {
		t.Errorf("got\n%s\nwant\n%s%v", text, old, err)
	}
	var got file
	if err := Decode(text, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read back %+v, %v", got, err)
	}
}
