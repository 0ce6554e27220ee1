package lakehead

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
)

// The lake's libraries are in a module of their own, so this file knows a little of the layout of package warehouse.
const (
	lastTable   = "exchange/terms/metadata"
	versionName = "v%d.metadata.json"
	dataFiles   = "exchange/*/data/*/*.parquet"
)

// ErrUnfinished is the error of a torn copy, and of a lake during its first export.
var ErrUnfinished = errors.New("has rows, but no complete export")

// HasOtherCatalog reports whether a REST catalog has written metadata in a directory. Only that catalog knows the head.
func HasOtherCatalog(dir string) bool {
	versions, _ := fs.Glob(os.DirFS(dir), lastTable+"/[0-9]*.metadata.json") // the pattern is valid
	return len(versions) > 0
}

// Read returns the head of the lake in a directory, which may be missing. For a torn copy, that is what its newest readable
// metadata claims.
func Read(dir string) (Head, error) {
	entries, err := os.ReadDir(filepath.Join(dir, lastTable))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Head{}, err
	}
	var versions []int
	for _, entry := range entries {
		var version int
		if _, err := fmt.Sscanf(entry.Name(), versionName, &version); err == nil {
			versions = append(versions, version)
		}
	}
	slices.Sort(versions)
	var unreadable error
	for _, version := range slices.Backward(versions) {
		head, err := readVersion(filepath.Join(dir, lastTable, fmt.Sprintf(versionName, version)))
		if head.End > 0 {
			return head, nil
		}
		unreadable = cmp.Or(unreadable, err)
	}
	rows, err := fs.Glob(os.DirFS(dir), dataFiles)
	if len(rows) > 0 {
		err = fmt.Errorf("the lake %s %w: copy it again, or move it away", dir, ErrUnfinished)
	}
	return Head{}, cmp.Or(unreadable, err)
}

func readVersion(path string) (Head, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Head{}, err
	}
	var metadata struct {
		UpdatedMillis int64 `json:"last-updated-ms"`
		Properties    struct {
			History string `json:"countinghouse.history"`
			Last    string `json:"countinghouse.last"`
			Marks   string `json:"countinghouse.marks"`
			Through uint64 `json:"countinghouse.through,string"`
		} `json:"properties"`
	}
	if err := cmp.Or(CheckVersion(text, path), json.Unmarshal(text, &metadata)); err != nil {
		return Head{}, fmt.Errorf("%s: %w", path, err)
	}
	head, err := parse(metadata.Properties.History, metadata.Properties.Through)
	head.Last, head.Written = metadata.Properties.Last, time.UnixMilli(metadata.UpdatedMillis+1)
	if marks, isCurrent := strings.CutSuffix(metadata.Properties.Marks, fmt.Sprint(" ", head.End)); isCurrent {
		head.Marks, _ = strconv.ParseUint(marks, 10, 64) // none are known then
	}
	return head, err
}

// CheckMisplaced fails if a backup lies one level above or below the place of a writer's lake.
func CheckMisplaced(lake string) error {
	dir := filepath.Dir(lake)
	places := []string{dir}
	entries, _ := os.ReadDir(lake) // it may be missing, and Read reports other errors
	for _, entry := range entries {
		places = append(places, filepath.Join(lake, entry.Name()))
	}
	for _, place := range places {
		head, _ := Read(place) // most places are no lake
		if head.End > 0 {
			return fmt.Errorf("a lake with %d records is in %s instead of %s. Move its content there, or get the records back with: "+
				"countinghouse restore --from %s --data-dir %s", head.End, place, lake, shell.Quote(place), shell.Quote(dir))
		}
	}
	return nil
}
