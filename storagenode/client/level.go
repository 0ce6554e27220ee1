package client

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// MemberLevel returns the highest feature level that a member can follow, and its version. It needs a writer's role, and does not retry.
func (c *Client) MemberLevel(ctx context.Context, shardName, member string) (level feature.Level, version string, err error) {
	st, err := c.BriefStatus(ctx, shardName, member)
	if err != nil {
		return 0, "", err
	}
	if st.Knows() != feature.Named {
		return st.Knows(), st.Version, nil
	}
	err = c.onMember(ctx, shardName, member, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		level, err = probeWide(ctx, conn)
		return err
	})
	return level, st.Version, err
}

// probeWide tells v0.5 from v0.4, which both state feature.Named. It offers a wide entry for the journal's stream. Both refuse it
// before it reaches Raft: v0.4 for its type, and v0.5 because it is no frame.
func probeWide(ctx context.Context, conn *grpc.ClientConn) (feature.Level, error) {
	header := record.Header{Version: record.Version, Type: record.TypeWideAssetEntry, Seq: 1, GlobalSeq: 1, Instrument: frame.Stream}
	batch, err := record.AppendBatch(nil, 1, []record.Record{{Header: header}})
	if err != nil {
		return 0, err
	}
	stream, err := storagepb.NewIngestClient(conn).Append(ctx)
	if err != nil {
		return 0, err
	}
	_ = stream.Send(&storagepb.AppendRequest{Batch: batch}) // Recv reports the cause
	answer, err := stream.Recv()
	if err != nil {
		return 0, err
	}
	switch answer.GetError().GetCode() {
	case storagepb.Code_CODE_UNKNOWN_VERSION:
		return feature.Named, nil
	case storagepb.Code_CODE_INVALID:
		return feature.Wide, nil
	}
	return 0, fmt.Errorf("unexpected answer to a probe: %v", answer)
}
