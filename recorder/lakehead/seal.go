package lakehead

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// seal matches the field of a table's version that has the CRC32C of all bytes after it. It is no table property, because other
// writers would copy a property into their next version. They drop a field that they do not know.
var seal = regexp.MustCompile(`^\{"countinghouse-crc32c":"[0-9a-f]{8}",`)

func sealOf(fields []byte) []byte {
	return fmt.Appendf(nil, `{"countinghouse-crc32c":"%08x",`, crc32.Checksum(fields, record.Castagnoli))
}

// Sealed adds a checksum to the JSON of a table's version.
func Sealed(text []byte) []byte {
	fields := bytes.TrimPrefix(text, []byte("{"))
	return append(sealOf(fields), fields...)
}

// CheckSeal fails if the JSON of a table's version has a checksum, and does not fit it.
func CheckSeal(text []byte) error {
	stated := seal.Find(text)
	if stated != nil && !bytes.Equal(stated, sealOf(text[len(stated):])) {
		return errors.New("it has other bytes than were written")
	}
	return nil
}

// HasSeal reports whether a text has a checksum.
func HasSeal(text []byte) bool { return seal.Match(text) }

// named matches the second field of a version, which says what file it was written as.
var named = regexp.MustCompile(`^\{"countinghouse-crc32c":"[0-9a-f]{8}","countinghouse-file":"([^"]*)",`)

// nameOf returns TABLE/metadata/FILE, which a version keeps in every copy of its lake.
func nameOf(location string) string {
	parts := strings.Split(location, "/")
	return strings.Join(parts[max(len(parts)-3, 0):], "/")
}

// SealedVersion is Sealed for the version at a location. The checksum also covers its name.
func SealedVersion(text []byte, location string) []byte {
	return Sealed(fmt.Appendf(nil, `{"countinghouse-file":%q,%s`, nameOf(location), bytes.TrimPrefix(text, []byte("{"))))
}

// CheckVersion is CheckSeal, and also fails if the version at a location was written as another file. A REST catalog may give
// it a name of its own.
func CheckVersion(text []byte, location string) error {
	if err := CheckSeal(text); err != nil {
		return err
	}
	stated, hasOurName := named.FindSubmatch(text), strings.HasPrefix(path.Base(location), "v")
	if stated != nil && hasOurName && string(stated[1]) != nameOf(location) {
		return fmt.Errorf("it has the bytes of %s", stated[1])
	}
	return nil
}
