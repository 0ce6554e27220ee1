package codec

import (
	"cmp"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The fields of JournalFrames.
const (
	stateField  protowire.Number = 1
	framesField protowire.Number = 2
)

// marshalFrames encodes a message without a state.
func marshalFrames(m *storagepb.JournalFrames) mem.BufferSlice {
	head := protowire.AppendTag(make([]byte, 0, 8), framesField, protowire.BytesType)
	return mem.BufferSlice{mem.SliceBuffer(protowire.AppendVarint(head, uint64(len(m.Pages)))), mem.SliceBuffer(m.Pages)}
}

func unmarshalFrames(data mem.BufferSlice, m *storagepb.JournalFrames) error {
	r := newReader(data)
	for r.left > 0 {
		switch num, typ := r.tag(); {
		case num == framesField && typ == protowire.BytesType:
			m.Pages = r.bytes()
		case num == stateField && typ == protowire.BytesType:
			m.State = cmp.Or(m.State, new(storagepb.JournalState))
			if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(r.bytes(), m.State); err != nil {
				r.fail(err)
			}
		default:
			r.skip(typ)
		}
	}
	return r.result("journal frames")
}

// marshalPooled does what gRPC's codec does, with a bufferPool.
func marshalPooled(m proto.Message) (mem.BufferSlice, error) {
	buf := packing.Get(0)
	encoded, err := proto.MarshalOptions{}.MarshalAppend(*buf, m)
	if err != nil {
		packing.Put(buf)
		return nil, err
	}
	*buf = encoded
	return mem.BufferSlice{mem.NewBuffer(buf, &packing)}, nil
}

func unmarshalPooled(data mem.BufferSlice, m proto.Message) error {
	whole := data.MaterializeToBuffer(&packing)
	defer whole.Free()
	return proto.Unmarshal(whole.ReadOnlyData(), m)
}
