package warehouse

// A file may have the bytes of another sound file, after a misdirected write or a careless restore. The checksums of sums.go
// cover the file's name. A file without one is compared with what its parent or its predecessor says.

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/twmb/avro/ocf"
)

// checkListed fails if a manifest list is of another snapshot, or ends after a block, which Avro cannot tell from a whole one.
func checkListed(s *table.Snapshot, content []byte, manifests []iceberg.ManifestFile) error {
	header, err := ocf.NewReader(bytes.NewReader(content))
	if err != nil {
		return err
	}
	defer header.Close()
	id, err := strconv.ParseInt(string(header.Metadata()["snapshot-id"]), 10, 64) // it is optional
	if err == nil && id != s.SnapshotID {
		return fmt.Errorf("it is the list of snapshot %d instead of %d", id, s.SnapshotID)
	}
	stated, err := strconv.Atoi(orZero(s.Summary).Properties["total-data-files"])
	if err != nil {
		return nil
	}
	listed := 0
	for _, m := range manifests {
		listed += liveFiles(m)
	}
	if listed < stated {
		return fmt.Errorf("it has %d files instead of %d", listed, stated)
	}
	return nil
}

// tally compares a manifest's live entries with its manifest list. It ignores the stated length, which the tools that move a
// table leave stale.
type tally struct {
	of    iceberg.ManifestFile
	files int
	rows  int64
}

// add takes an entry. snapshotID is 0 if the entry inherits it.
func (t *tally) add(status iceberg.ManifestEntryStatus, snapshotID, rows int64) error {
	t.files, t.rows = t.files+1, t.rows+rows
	isStated := snapshotID > 0 && t.of.SnapshotID() > 0
	if status == iceberg.EntryStatusADDED && isStated && snapshotID != t.of.SnapshotID() {
		return unreadable(t.of.FilePath(), fmt.Errorf("it is a manifest of snapshot %d instead of %d", snapshotID, t.of.SnapshotID()))
	}
	return nil
}

// check is called after the last entry.
func (t *tally) check() error {
	m := t.of
	hasCounts := min(int64(m.AddedDataFiles()), int64(m.ExistingDataFiles()), m.AddedRows(), m.ExistingRows()) >= 0 // Iceberg's first format needs none
	files, rows := liveFiles(m), m.AddedRows()+m.ExistingRows()
	differs := t.files != files || t.rows != rows
	if hasCounts && differs {
		return unreadable(m.FilePath(), fmt.Errorf("it has %d files with %d rows instead of %d with %d", t.files, t.rows, files, rows))
	}
	return nil
}

// checkPlace fails if the version at a location is of another table, or is an earlier one of the same table.
func checkPlace(from fullIO, location string, metadata table.Metadata) error {
	dir, name := path.Split(location)
	number := numberOf(name)
	if number == 0 { // a REST catalog has named it
		return nil
	}
	if of := path.Base(metadata.Location()); of != path.Base(path.Dir(path.Clean(dir))) {
		return unreadable(location, fmt.Errorf("it is a version of table %s", of))
	}
	follows := 0
	for earlier := range metadata.PreviousFiles() {
		follows = numberOf(path.Base(earlier.MetadataFile))
	}
	isOfAdoption := metadata.Properties()[adoptingProperty] != "" // which goes back on purpose
	if follows == number-1 || isOfAdoption {
		return nil
	}
	text, err := from.ReadFile(fmt.Sprintf("%sv%d.metadata.json", dir, number-1)) // a commit that changes nothing is not logged
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	before, err := table.ParseMetadataBytes(text)
	isComparable := err == nil && before.TableUUID() == metadata.TableUUID()
	if isComparable && metadata.LastUpdatedMillis() <= before.LastUpdatedMillis() {
		return unreadable(location, errors.New("it is an earlier version"))
	}
	return nil
}

// numberOf returns the number in the name of a version, or 0.
func numberOf(name string) int {
	numbers := versionsIn([]string{name})
	if len(numbers) == 0 {
		return 0
	}
	return numbers[0]
}
