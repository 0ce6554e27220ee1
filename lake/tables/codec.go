package tables

import (
	"sync"

	"github.com/klauspost/compress/zstd"
	parquetzstd "github.com/parquet-go/parquet-go/compress/zstd"
)

// codec is the library's fastest zstd, with a window that is no larger than a page needs.
type codec struct {
	parquetzstd.Codec
	// forTexts also shortens bytes that repeat nothing. The digits of a UUID then take 19 bytes instead of 36.
	forTexts bool
	encoders sync.Pool
}

var plainCodec, textCodec = new(codec), &codec{forTexts: true}

// windowBytes covers a page. Each encoder allocates it.
const windowBytes = 2 * pageBytes

// Encode implements compress.Codec.
func (c *codec) Encode(dst, src []byte) ([]byte, error) {
	e, _ := c.encoders.Get().(*zstd.Encoder)
	if e == nil {
		var err error
		e, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(windowBytes),
			zstd.WithZeroFrames(true), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(c.forTexts))
		if err != nil {
			return nil, err
		}
	}
	defer c.encoders.Put(e)
	return e.EncodeAll(src, dst[:0]), nil
}
