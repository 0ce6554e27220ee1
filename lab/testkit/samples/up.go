package samples

import (
	"encoding/json"
	"io/fs"
	"testing"
)

// The directories in a sample of up. Each was stopped cleanly, so its lakes are complete. They have been moved since: the
// lakes' metadata names another place.
const (
	// Venue has the engines spot and futures, each in a subdirectory. Spot's trades have UUIDs, named accounts, fees in a
	// token and a lot. They span several days and two runs of up. Between the runs one tick changes, and one lot is stated.
	// From v0.7 on, its texts are packed and its rows are finished, and it has two imports. The first was taken back.
	// From v0.8 on, spot has events as sent, fields and joined days.
	Venue = "venue"
	// Alone has one engine in the directory itself, and no list of clusters.
	Alone = "alone"
	// Bucket is no directory of up. It has the objects of s3://sample, whose lake "history" holds the records of Venue's
	// engine spot. That lake has not been moved.
	Bucket = "bucket"
)

// UpReleases returns the releases that have a sample of up.
func UpReleases(t *testing.T) []string {
	t.Helper()
	return namesIn(t, "testdata/up")
}

// UpFiles returns a directory of a release's sample, or one below it, such as Venue + "/spot/lake".
func UpFiles(t *testing.T, release, dir string) fs.FS {
	t.Helper()
	files, err := fs.Sub(open(t, "up/"+release), dir)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// UnpackUp returns a directory with a copy of UpFiles.
func UnpackUp(t *testing.T, release, dir string) string {
	t.Helper()
	return unpack(t, UpFiles(t, release, dir))
}

// Shown is what a release's programs said about one directory of a sample.
type Shown struct {
	Sequences map[string]uint64            // each engine's last number
	Feed      map[string][]json.RawMessage // each cluster's transactions, without their positions
	Position  string                       // of a consumer that has read them all
	Tables    map[string]Table             // all that SQL lists; after v0.8, each name has its schema
}

// Table has the values as PostgreSQL's protocol gives them in text, with nil for null. The rows are sorted by their JSON.
type Table struct {
	Columns []string
	Rows    [][]*string
}

// ReadShown returns what a release said about Venue or Alone.
func ReadShown(t *testing.T, release, dir string) Shown {
	t.Helper()
	text, err := fs.ReadFile(open(t, "up/"+release), dir+".json")
	if err != nil {
		t.Fatal(err)
	}
	var shown Shown
	if err := json.Unmarshal(text, &shown); err != nil {
		t.Fatal(err)
	}
	return shown
}
