package finder

import (
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// textsPartRecords is about how many records one part of Texts covers.
const textsPartRecords = 1 << 14

// readingTexts has an element while Texts runs. A call sorts 64 MiB of records at a time, so the process serves one at once.
var readingTexts = make(chan struct{}, 1)

// Texts implements lakepb.LakeServer. It reads every record, at the pace of background work.
func (s *Server) Texts(req *lakepb.TextsRequest, to grpc.ServerStreamingServer[lakepb.TextsPart]) error {
	ctx := to.Context()
	select {
	case readingTexts <- struct{}{}:
		defer func() { <-readingTexts }()
	case <-ctx.Done():
		return asStatus(ctx.Err())
	}
	l, err := s.lake(ctx, need{name: req.Lake, through: req.Through})
	if err != nil {
		return err
	}
	contents, err := readback.Load(ctx, l.Lake)
	if err != nil {
		return asStatus(err)
	}
	var found catalog.IDReader
	sent, pacer := req.After, sleep.NewPacer(ctx)
	err = contents.Transactions(ctx, req.After, func(rs []*record.Record) error {
		pacer.Pause()
		if err := found.Read(rs); err != nil {
			return err
		}
		end := rs[len(rs)-1].GlobalSeq
		isLast := end >= req.Through
		if !isLast && end-sent < textsPartRecords {
			return nil
		}
		if err := to.Send(textsPart(found.IDs, end)); err != nil {
			return err
		}
		found.IDs, sent = found.IDs[:0], end
		if isLast {
			return io.EOF
		}
		return nil
	})
	if errors.Is(err, io.EOF) {
		return nil
	}
	return asStatus(err)
}

// textsPart has each id once.
func textsPart(ids []catalog.ID, through uint64) *lakepb.TextsPart {
	part, isAdded := &lakepb.TextsPart{Through: through}, make(map[catalog.ID]bool)
	for _, id := range ids {
		if !isAdded[id] {
			isAdded[id] = true
			part.Kinds, part.Numbers, part.Texts = append(part.Kinds, byte(id.Kind)), append(part.Numbers, id.Number), append(part.Texts, id.Text)
		}
	}
	return part
}
