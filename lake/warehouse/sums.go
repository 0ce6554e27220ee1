package warehouse

// Iceberg's metadata has no checksums, and one wrong bound in a manifest hides a file from queries. So the lake adds them where
// other engines do not look: in the sync marker of manifests and manifest lists, and in the first field of a table's version.
// Each covers the file's name too. Files of other engines, and of releases up to v0.8, have none.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"path"
	"strings"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

const (
	// Avro puts a marker of markerBytes after a file's header and after each block, and lets the writer choose it. Ours is
	// markerStart, and the CRC32C of the file's base name and of its content with zeros for its markers. So a tool that writes
	// the file anew drops the checksum.
	markerBytes = 16
	markerStart = "\x00ch-crc32c\x00\x02"
	// summedSuffix ends the names of those files.
	summedSuffix = "-summed.avro"
)

// hasSum reports whether a manifest or a manifest list was written with a checksum.
func hasSum(name string) bool { return strings.HasSuffix(name, summedSuffix) }

// markerFor returns our marker for an Avro file that has any marker.
func markerFor(name string, content, present []byte) []byte {
	blank := bytes.ReplaceAll(content, present, make([]byte, markerBytes))
	sum := crc32.Checksum([]byte(path.Base(name)), record.Castagnoli)
	return binary.BigEndian.AppendUint32([]byte(markerStart), crc32.Update(sum, record.Castagnoli, blank))
}

// writeAvro stores a manifest or a manifest list, and returns its name, which begins with stem.
func (s *nextSnapshot) writeAvro(stem string, content []byte) (name string, err error) {
	name = stem + summedSuffix
	s.written = append(s.written, name)
	file, err := s.to.Create(name)
	if err != nil {
		return "", err
	}
	random := content[len(content)-markerBytes:]
	_, err = file.Write(bytes.ReplaceAll(content, random, markerFor(name, content, random)))
	return name, errors.Join(err, file.Close())
}

// markerIn returns the first of our markers in a file, or nil. A file that is cut before it is no Avro.
func markerIn(content []byte) []byte {
	at := bytes.Index(content, []byte(markerStart))
	if at < 0 {
		return nil
	}
	return content[at:min(at+markerBytes, len(content))]
}

// checkAvro returns a Damage if a file has a checksum, and does not fit it.
func checkAvro(name string, content []byte) error {
	if marker := markerIn(content); marker != nil && !bytes.Equal(marker, markerFor(name, content, marker)) {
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

// versionText returns a version of a table as it is stored at a location.
func versionText(metadata table.Metadata, location string) ([]byte, error) {
	text, err := json.Marshal(metadata)
	return lakehead.SealedVersion(text, location), err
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
	if err == nil && markerIn(content) == nil {
		err = checkListed(s, content, manifests)
	}
	if err != nil {
		return nil, unreadable(s.ManifestList, err)
	}
	return manifests, nil
}
