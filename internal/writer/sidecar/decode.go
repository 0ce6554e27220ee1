package sidecar

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/internal/calls/wire/sidecarwire"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// pooledBytesMax is the largest buffer that is kept for another request.
const pooledBytesMax = 4 << 20

// bodies has empty buffers. A decoded request shares no memory with its body.
var bodies = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func releaseBody(body *bytes.Buffer) {
	if body.Cap() <= pooledBytesMax {
		body.Reset()
		bodies.Put(body)
	}
}

// format is how a request is encoded.
type format int

const (
	inProtobuf format = iota
	inJSON
)

// decoder holds the messages of one request, from its arrival until its answer.
type decoder struct{ sidecarwire.Decoder }

// keysDecodedMax is enough to refuse an event's fields. Millions of keys must not become a map first.
const keysDecodedMax = record.OwnFieldsMax + 1

var decoders = sync.Pool{New: func() any {
	return &decoder{sidecarwire.Decoder{Texts: wire.Texts{Large: true}, KeysMax: keysDecodedMax}}
}}

// release ends the life of the request that was read.
func (d *decoder) release() {
	d.Reuse()
	decoders.Put(d)
}

// read decodes a request of the service Sidecar.
func (d *decoder) read(f format, body []byte, request any) error {
	d.Unknown = wire.Unknown{}
	switch m := request.(type) {
	case *pb.PublishRequest:
		return decodeWith(f, body, m, &d.Unknown, d.PublishRequest, d.PublishRequestJSON)
	case *pb.ListRequest:
		own := sidecarwire.Decoder{KeysMax: keysDecodedMax} // the writer keeps the names, which must not hold large blocks
		return decodeWith(f, body, m, &own.Unknown, own.ListRequest, own.ListRequestJSON)
	case *pb.StatusRequest:
		return decodeWith(f, body, m, &d.Unknown, d.StatusRequest, d.StatusRequestJSON)
	}
	return fmt.Errorf("%T has no decoder", request)
}

// decodeWith refuses a field that the sidecar does not know. The decoder of protobuf notes one in unknown.
func decodeWith[M any](f format, body []byte, m *M, unknown *wire.Unknown, protobuf func(wire.Reader, *M) error, json func(*wire.JSONReader, *M)) error {
	if f == inJSON {
		return wire.ReadJSON(body, m, json)
	}
	err := protobuf(wire.Read(body), m)
	if err == nil && unknown.Number != 0 {
		return fmt.Errorf("unknown field %d in %s, which would be lost: upgrade the sidecar, or use the sidecar.proto of its release", unknown.Number, unknown.Message)
	}
	return err
}
