package lakehead

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/countinghouse/countinghouse/record/lineage"
)

func TestOnlyRecordsThatCountPutALakeAhead(t *testing.T) {
	root := lineage.New(1, 0)
	branch, _ := root.Branch(2, 5)
	for name, c := range map[string]struct {
		lake, own lineage.Name
		end       uint64
		want      bool
	}{
		"level":                       {root, root, 10, false},
		"an old copy":                 {root, root, 9, true},
		"a copy from before a branch": {branch, root, 7, true},
		"a copy from before the name": {root, "", 7, true},
		"a restore to a point":        {root, branch, 5, false},
		"less than the fork":          {root, branch, 4, true},
		"another venue":               {lineage.New(3, 0), root, 1, false},
	} {
		if got := (Head{History: c.lake, End: 10}).IsAhead(c.own, c.end); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestADamagedLakeIsNotTakenForAnEmptyOne(t *testing.T) {
	through := func(n string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(`{"properties": {"countinghouse.through": "` + n + `"}}`)}
	}
	const v9, v10 = lastTable + "/v9.metadata.json", lastTable + "/v10.metadata.json"
	for name, c := range map[string]struct {
		files fstest.MapFS
		end   uint64
		fails bool
	}{
		"empty":      {},
		"whole":      {files: fstest.MapFS{v9: through("5"), v10: through("7")}, end: 7},
		"torn":       {files: fstest.MapFS{v9: through("5"), v10: {}}, end: 5},
		"unreadable": {files: fstest.MapFS{v10: {}}, fails: true},
		"only rows":  {files: fstest.MapFS{"exchange/trades/data/day/1.parquet": {}}, fails: true},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, c.files); err != nil {
			t.Fatal(err)
		}
		if head, err := Read(dir); head.End != c.end || (err != nil) != c.fails {
			t.Errorf("%s: %v, %v", name, head, err)
		}
	}
}
