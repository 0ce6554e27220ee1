package warehouse

// Iceberg's metadata has no checksums, and one wrong bound in a manifest hides a file from queries. So the lake adds them where
// other engines do not look: in the names of manifests and manifest lists, and in the first field of a table's version.
// Files of other engines, and of releases up to v0.8, have none.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"strconv"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/record"
)

func sumText(content []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(content, record.Castagnoli))
}

var avroSum = regexp.MustCompile(`-crc([0-9a-f]{8})\.avro$`)

// hasSum reports whether a manifest or a manifest list has a checksum.
func hasSum(name string) bool { return avroSum.MatchString(name) }

// writeAvro stores a manifest or a manifest list, and returns its name, which begins with stem.
func (s *nextSnapshot) writeAvro(stem string, content []byte) (name string, err error) {
	name = stem + "-crc" + sumText(content) + ".avro"
	s.written = append(s.written, name)
	file, err := s.to.Create(name)
	if err != nil {
		return "", err
	}
	_, err = file.Write(content)
	return name, errors.Join(err, file.Close())
}

// checkAvro returns a Damage if a name has a checksum, and the content has another.
func checkAvro(name string, content []byte) error {
	if m := avroSum.FindStringSubmatch(name); m != nil && m[1] != sumText(content) {
		return Damage{Path: name, Changed: true}
	}
	return nil
}

// openChecked reads a whole manifest or manifest list into memory.
func openChecked(from iceio.ReadFileIO, name string) (iceio.File, error) {
	content, err := from.ReadFile(name)
	if err == nil {
		err = checkAvro(name, content)
	}
	if err != nil {
		return nil, err
	}
	return download{bytes.NewReader(content), name}, nil
}

// versionText returns a version of a table as it is stored.
func versionText(metadata table.Metadata) ([]byte, error) {
	text, err := json.Marshal(metadata)
	return lakehead.Sealed(text), err
}

// checkListed finds a manifest list without a checksum that ends after a block, which Avro cannot tell from a whole one.
func checkListed(s *table.Snapshot, manifests []iceberg.ManifestFile) error {
	stated, err := strconv.Atoi(orZero(s.Summary).Properties["total-data-files"])
	if err != nil || hasSum(s.ManifestList) {
		return nil
	}
	listed := 0
	for _, m := range manifests {
		listed += liveFiles(m)
	}
	if listed < stated {
		return unreadable(s.ManifestList, fmt.Errorf("it has %d files instead of %d", listed, stated))
	}
	return nil
}

// manifestsOf reads a snapshot's manifest list. Its errors name the file.
func manifestsOf(s *table.Snapshot, from iceio.IO) ([]iceberg.ManifestFile, error) {
	in, err := from.Open(s.ManifestList)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	content, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	manifests, err := iceberg.ReadManifestList(bytes.NewReader(content))
	if err != nil {
		return nil, unreadable(s.ManifestList, err)
	}
	return manifests, checkListed(s, manifests)
}
