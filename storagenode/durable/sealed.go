package durable

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

// sealedBytesMax limits the size of a sealed file. Sealed files are small.
const sealedBytesMax = 16 << 20

// Seal returns text with an additional last line that holds its CRC32C.
func Seal(text []byte) []byte {
	return fmt.Appendf(text, "\ncrc32c %08x\n", crc32.Checksum(text, record.Castagnoli))
}

// ReadSealed returns the text of a file that was written with Seal. The error matches
// record.ErrCorrupt if the checksum is wrong.
func ReadSealed(fs vfs.FS, path string) ([]byte, error) {
	sealed, err := ReadFile(fs, path, sealedBytesMax)
	if err != nil {
		return nil, err
	}
	i := bytes.LastIndex(sealed, []byte("\ncrc32c "))
	if i < 0 || string(sealed) != string(Seal(sealed[:i:i])) {
		return nil, fmt.Errorf("%s: %w: the checksum in its last line does not match", path, record.ErrCorrupt)
	}
	return sealed[:i], nil
}
