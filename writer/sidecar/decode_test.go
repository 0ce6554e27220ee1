package sidecar

import (
	"bytes"
	"compress/gzip"
	"errors"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

func TestARequestOfEmptyMessagesIsRefusedCheaply(t *testing.T) {
	long.Scenario(t)
	filled := func(element string) []byte {
		return bytes.Repeat([]byte(element), (requestBytesMax-100)/len(element))
	}
	within := func(field protowire.Number, message []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), message)
	}
	const emptyFirst, emptySecond, emptyKey = "\x0a\x00", "\x12\x00", "\xa2\x01\x00"
	for name, c := range map[string]struct {
		format  format
		body    []byte
		request any
	}{
		"listings in JSON":     {inJSON, append([]byte(`{"listings":[`), filled("{},")...), new(pb.ListRequest)},
		"events in JSON":       {inJSON, append([]byte(`{"transactions":[{"events":[`), filled("{},")...), new(pb.PublishRequest)},
		"keys in JSON":         {inJSON, append([]byte(`{"listings":[{"fields":{`), filled(`"":null,`)...), new(pb.ListRequest)},
		"listings in protobuf": {inProtobuf, filled(emptyFirst), new(pb.ListRequest)},
		"events in protobuf":   {inProtobuf, within(1, filled(emptySecond)), new(pb.PublishRequest)},
		"keys in protobuf":     {inProtobuf, within(1, within(2, filled(emptyKey))), new(pb.PublishRequest)},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := new(decoder).take(arrival{bytes: c.body, format: c.format}, c.request)
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; !errors.Is(err, errTooMany) || mib > 150 {
			t.Errorf("%s: %d MiB for: %v", name, mib, err)
		}
	}
}

func TestTheLargestTransactionFitsARequest(t *testing.T) {
	long.Scenario(t)
	event := `{"instrument":"A","trade":{},"fields":{"a":1,"b":2,"c":3,"d":4}}`
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	must(w.Write([]byte("\uFEFF" + `{"transactions":[{"events":[` + strings.Repeat(event+",", 1<<16-1) + event + "]}]}")))
	w.Close()
	var request pb.PublishRequest
	if err := new(decoder).take(arrival{bytes: packed.Bytes(), format: inJSON, isGzipped: true}, &request); err != nil || len(request.Transactions[0].Events) != 1<<16 {
		t.Fatal(err)
	}
}
