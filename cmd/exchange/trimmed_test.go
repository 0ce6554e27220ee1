package main

import (
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// archive serves one checkpoint, as an exporter does.
type archive struct {
	recorderpb.UnimplementedPairServer
	content []byte
}

func (a *archive) Checkpoint(_ *recorderpb.CheckpointRequest, to grpc.ServerStreamingServer[recorderpb.CheckpointPart]) error {
	return to.Send(&recorderpb.CheckpointPart{Content: a.content})
}

// After all records were trimmed from the shards, and the exchange's machine is gone, another one goes on
// with a checkpoint from an exporter.
func TestStartsFromAnArchive(t *testing.T) {
	long.Scenario(t)
	storage, shards := storage(t)
	outbox := filepath.Join(t.TempDir(), "outbox")
	p := mustStart(t, "--shards", shards, "--outbox", outbox, "--init")
	fund(t, p)
	before, err := pb.NewControlClient(p.dial(t)).State(t.Context(), &pb.StateRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if code := p.terminate(t); code != program.ExitOK {
		t.Fatalf("exit code %d: %s", code, p.log)
	}
	files, err := filepath.Glob(outbox + ".checkpoints/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	a := &archive{}
	if a.content, err = os.ReadFile(files[len(files)-1]); err != nil {
		t.Fatal(err)
	}
	trimAll(t, storage.Map())

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	recorderpb.RegisterPairServer(s, a)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	elsewhere := filepath.Join(t.TempDir(), "outbox")
	without := start(t, "--shards", shards, "--outbox", elsewhere)
	if without.address != "" {
		t.Fatal("it starts without a checkpoint")
	}
	if <-without.exited; without.cmd.ProcessState.ExitCode() != program.ExitFailed || !strings.Contains(without.log.String(), "--checkpoints-from") {
		t.Errorf("without a checkpoint: %v: %s", without.cmd.ProcessState, without.log)
	}
	p = mustStart(t, "--shards", shards, "--outbox", elsewhere, "--checkpoints-from", "127.0.0.1:1,"+l.Addr().String())
	after, err := pb.NewControlClient(p.dial(t)).State(t.Context(), &pb.StateRequest{})
	if err != nil || after.Hash != before.Hash {
		t.Errorf("the state is %v, was %v, %v", after, before, err)
	}
}

// trimAll trims every record from the shards, and all that it can from the journal.
func trimAll(t *testing.T, m *client.Map) {
	t.Helper()
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if state, err := c.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: math.MaxUint64}); state.GetStart() == 0 {
		t.Fatal(state, err)
	}
	for _, shard := range m.Shards {
		held, err := c.Instruments(t.Context(), shard.Name, client.Replica{})
		if err != nil {
			t.Fatal(err)
		}
		var streams []*storagepb.StreamTrim
		for _, st := range held.Instruments {
			streams = append(streams, &storagepb.StreamTrim{Instrument: st.Instrument, ThroughSeq: st.LastSeq, Chain: st.Chain, Where: "a lake"})
		}
		if err := c.Trim(t.Context(), shard.Name, streams); err != nil {
			t.Fatal(rpcerr.FromError(err), err)
		}
	}
}
