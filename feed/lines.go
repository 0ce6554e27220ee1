package feed

import (
	"context"
	"io"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// WriteLines writes the stored transactions after a global sequence number as JSON, one a line.
func WriteLines(ctx context.Context, from *client.Client, after uint64, to io.Writer) error {
	request := &feedpb.FollowRequest{After: strconv.FormatUint(after, 10), UntilNow: true, Corrections: true}
	return Source{Storage: from}.Read(ctx, request, func(t *feedpb.Transaction) error {
		if len(t.Events) == 0 {
			return nil
		}
		line, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(t)
		if err == nil {
			_, err = to.Write(append(line, '\n'))
		}
		return err
	})
}
