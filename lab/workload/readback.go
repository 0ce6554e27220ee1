package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	checkerHost     = "checker" // it runs after the faults, so it is not among Hosts
	sealIncarnation = 1 << 24   // higher than any writer's
	sealWait        = 30 * time.Second
	catchUpWait     = 60 * time.Second
	readBackWait    = 10 * time.Minute // for one stream of one replica
	pollInterval    = 20 * time.Millisecond
	messageBytesMax = 16 << 20
)

// Seal opens every stream once more, so that no batch that is still under way can change its end. It returns the number
// of records that the streams have taken. Call it after Run has returned and all faults are healed. It fails if that
// takes more than 30 s.
func (w *Workload) Seal(ctx context.Context) (records uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, sealWait)
	defer cancel()
	conn := connection{work: w, host: checkerHost}
	defer conn.close()
	c, err := conn.client()
	if err != nil {
		return 0, err
	}
	for _, s := range w.shards {
		for _, l := range s.ledgers {
			if err := seal(ctx, c, l); err != nil {
				return records, fmt.Errorf("%s can not be opened although nothing is wrong any more: %w", l.Symbol(), err)
			}
			records += l.Known().Seq
		}
	}
	return records, nil
}

func seal(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	for epoch := uint64(sealIncarnation)<<32 | 1; ; epoch++ {
		l.Opening(epoch)
		opened, err := c.OpenStream(ctx, l.Symbol(), epoch)
		if r := rpcerr.FromError(err); r != nil && r.Epoch == epoch {
			continue // the epoch was opened, but the answer was lost
		}
		if err == nil {
			l.Opened(oracle.Position{Epoch: opened.Epoch, Seq: opened.LastSeq}, opened.LastRecord)
		}
		return err
	}
}

// ReadBack waits up to a minute for a replica to catch up with Seal, and compares all its records with the ledgers. It
// returns how many it has compared. Differences go to Findings. An error means that the replica could not be read
// completely; its records are then not known to be lost.
//
// It calls the replica directly, because the client would skip a duplicate record.
func (w *Workload) ReadBack(ctx context.Context, shardName string, m client.Member) (records uint64, err error) {
	dial, err := w.Dialer(checkerHost)
	if err != nil {
		return 0, err
	}
	conn, err := grpc.NewClient("passthrough:///"+m.Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(dial), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	ctx = metadata.AppendToOutgoingContext(ctx, client.ClusterKey, w.Map().Cluster, client.ShardKey, shardName)
	r := &replica{id: m.ID, query: storagepb.NewQueryClient(conn), timeout: w.patience()}
	for _, s := range w.shards {
		if s.name == shardName {
			r.ledgers = s.ledgers
		}
	}
	// A trim whose client has given up may still take effect, and a connection may still break.
	for deadline := time.Now().Add(catchUpWait); ; {
		records, err = r.read(ctx)
		passing := errors.Is(err, errBehind) || errors.Is(err, rpcerr.ErrTrimmed) || status.Code(err) == codes.Unavailable
		if !passing || time.Now().After(deadline) || !sleep.For(ctx, pollInterval) {
			return records, err
		}
	}
}

var errBehind = errors.New("does not catch up")

// replica is one member that is read back.
type replica struct {
	id      string
	query   storagepb.QueryClient
	timeout time.Duration
	ledgers []*oracle.Ledger
}

func (r *replica) read(ctx context.Context) (records uint64, err error) {
	asking, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	held, err := r.query.Instruments(asking, &storagepb.InstrumentsRequest{Stale: true})
	if err != nil {
		return 0, fmt.Errorf("%s %w: %w", r.id, errBehind, err)
	}
	for _, l := range r.ledgers {
		st := statsOf(held, l)
		if at, end := (oracle.Position{Epoch: st.GetEpoch(), Seq: st.GetLastSeq()}), l.Known(); at.Epoch < end.Epoch {
			return 0, fmt.Errorf("%s %w: its stream of %s is at %s, not at %s", r.id, errBehind, l.Symbol(), at, end)
		}
	}
	for _, l := range r.ledgers {
		st := statsOf(held, l)
		l.SawStats(l.Known(), st, "the state at "+r.id)
		n, err := r.replay(ctx, l, st.GetTrimmedSeq())
		if records += n; err != nil {
			return records, fmt.Errorf("%s can not be read from %s: %w", l.Symbol(), r.id, err)
		}
	}
	return records, nil
}

// replay reads one stream from seq after+1 to its end.
func (r *replica) replay(ctx context.Context, l *oracle.Ledger, after uint64) (records uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, readBackWait)
	defer cancel()
	check := l.Replay(r.id, after)
	stream, err := r.query.Scan(ctx, &storagepb.ScanRequest{Instrument: l.Symbol().String(), FromSeq: after + 1, Stale: true})
	for err == nil {
		var m *storagepb.Records
		var rs []record.Record
		if m, err = stream.Recv(); err == nil {
			if rs, err = record.View(m.Data); err == nil {
				check.Take(rs)
				records += uint64(len(rs))
			}
		}
	}
	if errors.Is(err, io.EOF) {
		check.Finish()
		return records, nil
	}
	if refusal := rpcerr.FromError(err); refusal != nil {
		return records, refusal
	}
	return records, err
}
