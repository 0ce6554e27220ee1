package sidecar

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/internal/cli/bom"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/sidecarwire"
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
type decoder struct {
	sidecarwire.Decoder
	quota wire.Quota
}

// keysDecodedMax is enough to refuse an event's fields. Millions of keys must not become a map first.
const keysDecodedMax = record.OwnFieldsMax + 1

var decoders = sync.Pool{New: func() any {
	return &decoder{Decoder: sidecarwire.Decoder{Texts: wire.Texts{Large: true}, KeysMax: keysDecodedMax}}
}}

// release ends the life of the request that was read.
func (d *decoder) release() {
	d.Reuse()
	decoders.Put(d)
}

// A few bytes can stand for a message of hundreds, so the size of a request does not bound its memory. A transaction with one
// trade has three messages.
const (
	requestMessagesMax = 1 << 19
	requestKeysMax     = 1 << 20
	// requestListingsMax is as many as a shard takes. Checking a listing takes more memory than decoding it.
	requestListingsMax = 1 << 16
)

var errTooMany = status.Errorf(codes.InvalidArgument,
	"the request has more than %d listings, %d messages or %d keys of fields: send fewer transactions or listings in each", requestListingsMax, requestMessagesMax, requestKeysMax)

// costlyBytes is the size from which a request waits for a place among the costly ones. So does each compressed one.
const costlyBytes = 256 << 10

// costly has a token for each costly request that is being decoded. Without it, many that are refused would add up.
var costly = make(chan struct{}, 1)

// arrival is a request as it has arrived.
type arrival struct {
	bytes     []byte
	format    format
	isGzipped bool
}

// take decodes a request of the service Sidecar.
func (d *decoder) take(b arrival, request any) (err error) {
	if b.isGzipped || len(b.bytes) >= costlyBytes {
		costly <- struct{}{}
		defer func() { <-costly }()
	}
	if b.isGzipped {
		if b.bytes, err = inflate(b.bytes); err != nil {
			return malformed(err)
		}
	}
	err = d.read(b.format, b.bytes, request)
	switch {
	case errors.Is(err, wire.ErrQuota):
		return errTooMany
	case err != nil && b.format == inJSON:
		err = fmt.Errorf("%w; send the JSON of sidecar.proto", err)
	}
	if d.IsTransactionFaulty {
		return refuseUndecoded(malformed(err), len(request.(*pb.PublishRequest).Transactions)-1)
	}
	return malformed(err)
}

func (d *decoder) read(f format, body []byte, request any) error {
	d.Unknown, d.quota = wire.Unknown{}, wire.Quota{Messages: requestMessagesMax, Keys: requestKeysMax}
	d.IsTransactionFaulty = false
	switch m := request.(type) {
	case *pb.PublishRequest:
		return decodeWith(f, body, m, &d.quota, &d.Unknown, d.PublishRequest, d.PublishRequestJSON)
	case *pb.ListRequest:
		d.quota.Messages = requestListingsMax
		own := sidecarwire.Decoder{KeysMax: keysDecodedMax} // the writer keeps the names, which must not hold large blocks
		return decodeWith(f, body, m, &d.quota, &own.Unknown, own.ListRequest, own.ListRequestJSON)
	case *pb.StatusRequest:
		return decodeWith(f, body, m, &d.quota, &d.Unknown, d.StatusRequest, d.StatusRequestJSON)
	}
	return fmt.Errorf("%T has no decoder", request)
}

// decodeWith refuses a field that the sidecar does not know. The decoder of protobuf notes one in unknown.
func decodeWith[M any](f format, body []byte, m *M, quota *wire.Quota, unknown *wire.Unknown, protobuf func(wire.Reader, *M) error, json func(*wire.JSONReader, *M)) error {
	if f == inJSON {
		return wire.ReadJSON(bom.Strip(body), m, json, quota)
	}
	r := wire.Read(body)
	r.Quota = quota
	err := protobuf(r, m)
	if err == nil && unknown.Number != 0 {
		return fmt.Errorf("unknown field %d in %s, which would be lost: upgrade the sidecar, or use the sidecar.proto of its release", unknown.Number, unknown.Message)
	}
	return err
}
