package storagenode_test

import (
	"context"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/internal/nearby"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

func TestAppendIsExactlyOnce(t *testing.T) {
	c := newCluster(t, 3, patient)
	leader := c.leader()
	if r := open(t, leader, "A", 1); r.LastSeq != 0 || r.Epoch != 1 || len(r.LastRecord) != 0 {
		t.Fatalf("an empty stream opened as %+v", r)
	}
	stored(t, send(t, leader, batch(t, "A", 1, 1, 10), batch(t, "A", 1, 11, 5)))
	other := records("A", 1, 10)
	other[4].OrderInsert().Volume++
	otherBatch, _ := record.AppendBatch(nil, 1, other)
	for _, a := range []struct {
		name       string
		batch      []byte
		code       storagepb.Code
		want, last uint64
	}{
		{"duplicate", batch(t, "A", 1, 11, 5), storagepb.Code_CODE_DUPLICATE, 0, 15},
		{"old duplicate", batch(t, "A", 1, 1, 10), storagepb.Code_CODE_DUPLICATE, 0, 15},
		{"another record under a used seq", otherBatch, storagepb.Code_CODE_INVALID, 16, 15},
		{"gap", batch(t, "A", 1, 17, 5), storagepb.Code_CODE_GAP, 16, 0},
		{"straddle", batch(t, "A", 1, 14, 5), storagepb.Code_CODE_GAP, 16, 0},
		{"not owner", batch(t, "Z", 1, 1, 1), storagepb.Code_CODE_NOT_OWNER, 0, 0},
		{"not opened", batch(t, "B", 1, 1, 1), storagepb.Code_CODE_FENCED, 0, 0},
	} {
		got := send(t, leader, a.batch)[0].Error
		if got == nil || got.Code != a.code || a.want != 0 && got.ExpectedSeq != a.want || a.last != 0 && got.LastSeq != a.last {
			t.Errorf("%s: got %v, want %s", a.name, got, a.code)
		}
	}
	r := open(t, leader, "A", 3)
	if r.LastSeq != 15 || string(r.LastRecord) != string(records("A", 15, 1)[0].Bytes()) {
		t.Fatalf("opened again: %+v", r)
	}
	if got := send(t, leader, batch(t, "A", 1, 16, 1))[0].Error; got.GetCode() != storagepb.Code_CODE_FENCED || got.Epoch != 3 {
		t.Errorf("an older epoch: got %v, want FENCED by 3", got)
	}
	_, err := leader.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: "A", Epoch: 2})
	wantRefusal(t, err, rpcerr.ErrFenced)
	stored(t, send(t, leader, batch(t, "A", 3, 16, 4)))
	c.same("A", 19)
}

func TestABadBatchLeavesTheStreamOpen(t *testing.T) {
	c := newCluster(t, 1, nil)
	leader := c.leader()
	open(t, leader, "A", 1)
	open(t, leader, "B", 1)
	corrupt := batch(t, "A", 1, 1, 2)
	corrupt[100] ^= 1
	version := batch(t, "A", 1, 1, 2)
	version[4] = 9
	got := send(t, leader, corrupt, batch(t, "B", 1, 1, 3), version, nil, batch(t, "A", 1, 1, 2))
	want := []storagepb.Code{
		storagepb.Code_CODE_CORRUPT, 0, storagepb.Code_CODE_UNKNOWN_VERSION, storagepb.Code_CODE_CORRUPT, 0,
	}
	if len(got) != len(want) {
		t.Fatalf("%d answers, want %d", len(got), len(want))
	}
	for i, code := range want {
		if got[i].Error.GetCode() != code {
			t.Errorf("batch %d: got %v, want %s", i, got[i].Error, code)
		}
	}
	c.same("A", 2)
	c.same("B", 3)
}

// A stream may carry packed and unpacked batches, and only damaged ones are refused.
func TestPackedBatchesAreTaken(t *testing.T) {
	c := newCluster(t, 3, patient)
	leader := c.leader()
	open(t, leader, "A", 1)
	pack := func(raw []byte) []byte {
		b, err := record.TrustBatch(raw)
		if err != nil {
			t.Fatal(err)
		}
		packed, ok := record.PackBatch(nil, &b)
		if !ok {
			t.Fatal("not packed")
		}
		return packed
	}
	damaged := pack(batch(t, "A", 1, 11, 10))
	damaged[len(damaged)/2] ^= 8
	stream, err := leader.ingest().Append(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		request *storagepb.AppendRequest
		code    storagepb.Code
	}{
		{&storagepb.AppendRequest{Batch: pack(batch(t, "A", 1, 1, 10)), Packed: true}, 0},
		{&storagepb.AppendRequest{Batch: damaged, Packed: true}, storagepb.Code_CODE_CORRUPT},
		{&storagepb.AppendRequest{Batch: batch(t, "A", 1, 11, 10), Packed: true}, storagepb.Code_CODE_CORRUPT},
		{&storagepb.AppendRequest{Batch: batch(t, "A", 1, 11, 10)}, 0},
		{&storagepb.AppendRequest{Batch: pack(batch(t, "A", 1, 21, 1)), Packed: true}, 0},
	} {
		if err := stream.Send(step.request); err != nil {
			t.Fatal(err)
		}
		answer, err := stream.Recv()
		if err != nil || answer.Error.GetCode() != step.code {
			t.Errorf("request %d: %v, %v", i, answer, err)
		}
	}
	c.same("A", 21)
}

func TestManyBatchesInFlight(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.leader()
	if last := write(t, leader, "A", 1, 20000, 100); last != 20000 {
		t.Fatalf("last seq %d", last)
	}
	c.same("A", 20000)
}

func TestFollowerNamesTheLeader(t *testing.T) {
	c := newCluster(t, 3, patient)
	leader := c.leader()
	follower := c.followers()[0]
	eventually(t, "the follower knows the leader", func() bool { return status(t, follower).LeaderId == leader.id })
	got := rpcerr.FromProto(send(t, follower, batch(t, "A", 1, 1, 1))[0].Error)
	if got == nil || got.Code != storagepb.Code_CODE_NOT_LEADER || got.LeaderID != leader.id || got.LeaderAddress != leader.address || got.Term == 0 {
		t.Fatalf("got %+v, want NOT_LEADER that names %s", got, leader.id)
	}
	_, err := scan(t, follower, &storagepb.ScanRequest{Instrument: "A"})
	wantRefusal(t, err, rpcerr.ErrNotLeader)
	eventually(t, "a stale read of a follower", func() bool {
		_, err := scan(t, follower, &storagepb.ScanRequest{Instrument: "A", Stale: true})
		return err == nil
	})
}

func TestOtherClustersAreRefused(t *testing.T) {
	c := newCluster(t, 1, nil)
	leader := c.leader()
	for name, ctx := range map[string]context.Context{
		"no identity":   t.Context(),
		"other cluster": transport.WithIdentity(t.Context(), "other", shardName),
		"other shard":   transport.WithIdentity(t.Context(), clusterName, "s2"),
	} {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := leader.admin().Status(ctx, &storagepb.StatusRequest{})
		if got := rpcerr.FromError(err); got == nil || got.Code != storagepb.Code_CODE_WRONG_CLUSTER {
			t.Errorf("%s: got %v", name, err)
		}
		stream, err := leader.query().Scan(ctx, &storagepb.ScanRequest{Instrument: "A"})
		if err == nil {
			_, err = stream.Recv()
		}
		if got := rpcerr.FromError(err); got == nil || got.Code != storagepb.Code_CODE_WRONG_CLUSTER {
			t.Errorf("%s: scan got %v", name, err)
		}
		cancel()
	}
}

func TestAnEmbeddedNodeTakesBatchesWithoutAConnection(t *testing.T) {
	const batches = 300 // more than the server leaves unanswered
	c := newClusterOf(t, 1, storagenode.Options{IsEmbedded: true}, nil)
	leader := c.leader()
	open(t, leader, "A", 1)
	connect := nearby.At(leader.address).Append
	_, err := connect(transport.WithIdentity(t.Context(), "other", shardName)).Recv()
	wantRefusal(t, err, rpcerr.ErrWrongCluster)

	stream := connect(testContext(t))
	for seq := uint64(1); seq <= batches; seq++ {
		b := batch(t, "A", 1, seq, 1)
		if err := stream.Send(b); err != nil {
			t.Fatal(err)
		}
		clear(b)
	}
	for seq := uint64(1); seq <= batches; seq++ {
		if answer, err := stream.Recv(); err != nil || answer.Error != nil || answer.LastSeq != seq {
			t.Fatalf("batch %d: %v, %v", seq, answer, err)
		}
	}
	c.same("A", batches)
	leader.stop()
	_, err = stream.Recv()
	wantRefusal(t, err, rpcerr.ErrUnavailable)
}

func TestOneCallOpensSeveralStreams(t *testing.T) {
	leader := newCluster(t, 1, nil).leader()
	open(t, leader, "B", 1)
	stored(t, send(t, leader, batch(t, "B", 1, 1, 5)))
	openAll := func(epoch uint64, names ...string) *storagepb.OpenStreamResponse {
		t.Helper()
		r, err := leader.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: names[0], More: names[1:], Epoch: epoch})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := openAll(2, "A", "B")
	if r.LastSeq != 0 || len(r.More) != 1 || r.More[0].Epoch != 2 || r.More[0].LastSeq != 5 || string(r.More[0].LastRecord) != string(records("B", 5, 1)[0].Bytes()) {
		t.Fatalf("both streams: %v", r)
	}
	if got := send(t, leader, batch(t, "B", 1, 6, 1))[0].Error; got.GetCode() != storagepb.Code_CODE_FENCED {
		t.Errorf("the earlier writer of the second stream: got %v, want FENCED", got)
	}
	if r := openAll(3, "A", "Z", "B"); len(r.More) != 0 {
		t.Errorf("an answer for a stream of another shard: %v", r)
	}
	openAll(3, "B") // it came after that stream, so it is not open yet
	openAll(5, "B")
	if r := openAll(4, "A", "B"); r.Epoch != 4 || len(r.More) != 0 {
		t.Errorf("an answer for a stream that is fenced: %v", r)
	}
	_, err := leader.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: "A", More: []string{""}, Epoch: 9})
	wantRefusal(t, err, rpcerr.ErrInvalid)
}

func TestBadRequestsNameTheField(t *testing.T) {
	c := newCluster(t, 1, nil)
	leader := c.leader()
	ctx := testContext(t)
	_, err := leader.ingest().OpenStream(ctx, &storagepb.OpenStreamRequest{Instrument: "", Epoch: 1})
	wantRefusal(t, err, rpcerr.ErrInvalid)
	_, err = leader.ingest().OpenStream(ctx, &storagepb.OpenStreamRequest{Instrument: "A"})
	wantRefusal(t, err, rpcerr.ErrInvalid)
	_, err = leader.ingest().OpenStream(ctx, &storagepb.OpenStreamRequest{Instrument: "Z", Epoch: 1})
	wantRefusal(t, err, rpcerr.ErrNotOwner)
	get, err := leader.query().Get(ctx, &storagepb.GetRequest{OrderId: 1, TradeId: 1})
	if err == nil {
		_, err = collect(get)
	}
	wantRefusal(t, err, rpcerr.ErrInvalid)
	_, err = scan(t, leader, &storagepb.ScanRequest{Instrument: "Z"})
	wantRefusal(t, err, rpcerr.ErrNotOwner)
	_, err = leader.admin().AssignInstruments(ctx, &storagepb.AssignInstrumentsRequest{Instruments: []string{"sp ace"}})
	wantRefusal(t, err, rpcerr.ErrInvalid)
	write(t, leader, "A", 1, 5, 5)
	_, err = leader.admin().AssignInstruments(ctx, &storagepb.AssignInstrumentsRequest{Instruments: []string{"B"}})
	wantRefusal(t, err, rpcerr.ErrInvalid)
	if _, err := leader.admin().AssignInstruments(ctx, &storagepb.AssignInstrumentsRequest{Instruments: []string{"A", "B", "D", record.AccountStream}}); err != nil {
		t.Fatal(err)
	}
	write(t, leader, "D", 1, 5, 5)
}
