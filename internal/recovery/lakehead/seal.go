package lakehead

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"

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
