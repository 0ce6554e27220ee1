package codec

import (
	"slices"
	"sync"

	"google.golang.org/grpc/mem"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ToPack is a request with a plain batch, which is sent packed if possible. The codec does the packing because only
// gRPC knows when the packed bytes are sent and their memory can be reused.
type ToPack struct{ *storagepb.AppendRequest }

func (m ToPack) marshal() mem.BufferSlice {
	if b, err := record.TrustBatch(m.Batch); err == nil {
		buf := packing.Get(0)
		if packed, ok := record.PackBatch(*buf, &b); ok {
			*buf = packed
			return marshalBatch(mem.NewBuffer(buf, &packing), true)
		}
		packing.Put(buf)
	}
	return marshalBatch(mem.SliceBuffer(m.Batch), false)
}

// bufferPool is a mem.BufferPool whose buffers may grow. gRPC's own would clear 1 MiB for every batch above 32 KiB.
type bufferPool struct{ free sync.Pool }

var packing bufferPool

// bufferBytesMin is above the size up to which gRPC does not give buffers back.
const bufferBytesMin = 2 << 10

func (p *bufferPool) Get(length int) *[]byte {
	buf, ok := p.free.Get().(*[]byte)
	if !ok {
		buf = new([]byte)
	}
	*buf = slices.Grow((*buf)[:0], max(length, bufferBytesMin))[:length]
	return buf
}

func (p *bufferPool) Put(buf *[]byte) { p.free.Put(buf) }
