// Package codec encodes the messages that carry records, in protobuf's wire format. It
// sends records without copying them, and copies received records once, into aligned
// memory. All other messages go through grpc-go's own codec.
package codec

import (
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // registers the wrapped codec
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Codec implements encoding.CodecV2. It is safe for concurrent use.
//
// A message must not change until its call or stream is over. Each received batch and
// each received log entry has its own memory, so keeping one does not keep others
// alive. This memory is aligned to 8 bytes, so record.View needs no copy.
type Codec struct{ encoding.CodecV2 }

// New returns a codec.
func New() Codec { return Codec{encoding.GetCodecV2("proto")} }

const (
	batchField   protowire.Number = 1 // of AppendRequest
	packedField  protowire.Number = 2 // of AppendRequest
	dataField    protowire.Number = 1 // of Records
	appliedField protowire.Number = 2 // of Records
	pagesField   protowire.Number = 3 // Records.packed
	throughField protowire.Number = 4 // Records.complete_through
)

// Marshal implements encoding.CodecV2.
func (c Codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *storagepb.AppendRequest:
		return marshalBatch(mem.SliceBuffer(m.Batch), m.Packed), nil
	case ToPack:
		return m.marshal(), nil
	case *storagepb.AppendEntriesRequest:
		return marshalEntries(m), nil
	case *storagepb.Records:
		return marshalRecords(m), nil
	case *storagepb.JournalFrames:
		if m.State == nil {
			return marshalFrames(m), nil
		}
	case *storagepb.Delivery:
		return marshalPooled(m)
	}
	return c.CodecV2.Marshal(v)
}

func marshalBatch(batch mem.Buffer, packed bool) mem.BufferSlice {
	head := protowire.AppendTag(make([]byte, 0, 8), batchField, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(batch.Len()))
	if packed {
		return mem.BufferSlice{mem.SliceBuffer(head), batch, packedTail}
	}
	return mem.BufferSlice{mem.SliceBuffer(head), batch}
}

func marshalRecords(m *storagepb.Records) mem.BufferSlice {
	head := protowire.AppendVarint(protowire.AppendTag(make([]byte, 0, 32), appliedField, protowire.VarintType), m.AppliedIndex)
	head = protowire.AppendVarint(protowire.AppendTag(head, pagesField, protowire.VarintType), protowire.EncodeBool(m.Packed))
	head = protowire.AppendVarint(protowire.AppendTag(head, throughField, protowire.VarintType), m.CompleteThrough)
	head = protowire.AppendVarint(protowire.AppendTag(head, dataField, protowire.BytesType), uint64(len(m.Data)))
	return mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(m.Data)}
}

// RecordsOf returns the records of a message, packed or not. They may share its memory. Errors wrap record.ErrCorrupt.
func RecordsOf(m *storagepb.Records) ([]record.Record, error) {
	if m.Packed {
		return record.PageList(m.Data).Unpack()
	}
	return record.View(m.Data)
}

// packedTail is the encoded packed field, which follows a packed batch.
var packedTail = mem.SliceBuffer(protowire.AppendVarint(protowire.AppendTag(nil, packedField, protowire.VarintType), 1))

// Unmarshal implements encoding.CodecV2.
func (c Codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch m := v.(type) {
	case *storagepb.AppendRequest:
		return unmarshalBatch(data, m)
	case *storagepb.AppendEntriesRequest:
		return unmarshalEntries(data, m)
	case *storagepb.Records:
		return unmarshalRecords(data, m)
	case *storagepb.JournalFrames:
		return unmarshalFrames(data, m)
	case *storagepb.Delivery:
		return unmarshalPooled(data, m)
	}
	return c.CodecV2.Unmarshal(data, v)
}

func unmarshalBatch(data mem.BufferSlice, m *storagepb.AppendRequest) error {
	r := newReader(data)
	for r.left > 0 {
		switch num, typ := r.tag(); {
		case num == batchField && typ == protowire.BytesType:
			m.Batch = r.bytes()
		case num == packedField && typ == protowire.VarintType:
			m.Packed = r.varint() != 0
		default:
			r.skip(typ)
		}
	}
	return r.result("append request")
}

func unmarshalRecords(data mem.BufferSlice, m *storagepb.Records) error {
	r := newReader(data)
	for r.left > 0 {
		switch num, typ := r.tag(); {
		case num == dataField && typ == protowire.BytesType:
			m.Data = r.bytes()
		case num == appliedField && typ == protowire.VarintType:
			m.AppliedIndex = r.varint()
		case num == throughField && typ == protowire.VarintType:
			m.CompleteThrough = r.varint()
		case num == pagesField && typ == protowire.VarintType:
			m.Packed = r.varint() != 0
		default:
			r.skip(typ)
		}
	}
	return r.result("records")
}

// alignment is what record.View needs to avoid a copy. Slices of 8 bytes or more from
// append or a strings.Builder have it, because Go rounds their capacity up to a size
// class.
const alignment = 8

var _ = [1]struct{}{}[record.Size%alignment]
