package transport

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/snapshots"
)

// noHandler admits all messages and does nothing else.
type noHandler struct{ Handler }

func (noHandler) Admit(uint64, raft.ServerID) error { return nil }
func (noHandler) Refused(error)                     {}

// bigReceiver holds many files and accepts all data.
type bigReceiver struct {
	noHandler
	held []snapshots.Held
	got  int64
}

func (r *bigReceiver) HasSnapshot(uint64, uint64) (bool, error) { return false, nil }
func (r *bigReceiver) AfterInstall(uint64) error                { return nil }
func (r *bigReceiver) ReceiveSnapshot(in io.Reader, size int64, want func([]snapshots.Held, int64) error) ([]byte, func(), error) {
	if _, err := io.CopyN(io.Discard, in, 12); err != nil {
		return nil, nil, err
	}
	if err := want(r.held, 7); err != nil {
		return nil, nil, err
	}
	n, err := io.CopyN(io.Discard, in, size-12)
	r.got = n
	return []byte("token"), func() {}, err
}

type bigSource struct {
	io.Reader
	size int64
	held []snapshots.Held
}

func (s *bigSource) Head() []byte { return make([]byte, 12) }
func (s *bigSource) After(held []snapshots.Held) (io.Reader, error) {
	s.held = held
	return io.LimitReader(zeros{}, s.size-12), nil
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// The list of held files is sent in as many messages as it needs. The data is sent no
// faster than SnapshotBytesPerSecond.
func TestTransferIsPacedAndItsListPaged(t *testing.T) {
	to, _ := serve(t, Options{})
	answer(t, to, func(any) any { return &raft.InstallSnapshotResponse{Term: 3, Success: true} })
	receiver := new(bigReceiver)
	for i := range 2*heldPage + 5 {
		receiver.held = append(receiver.held, snapshots.Held{File: i, Bytes: int64(i)})
	}
	to.SetHandler(receiver)
	from, _ := serve(t, Options{SnapshotBytesPerSecond: 4 << 20})
	source := &bigSource{size: 3 << 20}
	began := time.Now()
	var resp raft.InstallSnapshotResponse
	err := from.InstallSnapshot("m1", to.LocalAddr(), &raft.InstallSnapshotRequest{RPCHeader: header(from), Term: 3, LastLogIndex: 9, Size: source.size}, &resp, source)
	if err != nil || !resp.Success {
		t.Fatalf("%+v, %v", resp, err)
	}
	// The first chunk may be sent at once.
	if took, least := time.Since(began), (source.size-SnapshotChunkBytesMax)*int64(time.Second)/(4<<20); int64(took) < least {
		t.Errorf("%d bytes took %v", source.size, took)
	}
	if !slices.Equal(source.held, receiver.held) || receiver.got != source.size-12 {
		t.Errorf("%d of %d files are known as held, %d bytes came", len(source.held), len(receiver.held), receiver.got)
	}
	if err := from.InstallSnapshot("m1", to.LocalAddr(), &raft.InstallSnapshotRequest{Size: 1}, &resp, strings.NewReader("x")); !errors.Is(err, errSnapshotSource) {
		t.Errorf("got %v", err)
	}
}

// Of all waiting transfers, only the latest one of the highest term gets the slot.
func TestTheLatestTransferGetsThePlace(t *testing.T) {
	for _, terms := range [][2]uint64{{5, 9}, {9, 9}} {
		tr, _ := serve(t, Options{})
		done, err := tr.receiving(t.Context(), 7, func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		latest := func() *reception {
			tr.receptionMu.Lock()
			defer tr.receptionMu.Unlock()
			return tr.reception
		}
		results := make(chan error, 2)
		for i, term := range terms {
			before := latest()
			go func() {
				_, err := tr.receiving(t.Context(), term, func(error) {})
				if (err == nil) != (i == 1) {
					t.Errorf("terms %d: number %d ended with %v", terms, i, err)
				}
				results <- err
			}()
			for term >= before.term && latest() == before {
				time.Sleep(time.Millisecond)
			}
		}
		done()
		for range terms { // in either order; the first to get the slot keeps it
			if err := <-results; err == nil {
				break
			}
		}
	}
}

// stuckReceiver waits for ever for a snapshot to become live.
type stuckReceiver struct {
	bigReceiver
	test *testing.T
}

func (r *stuckReceiver) AfterInstall(uint64) error {
	<-r.test.Context().Done()
	return nil
}

// A node that stops does not wait for the restore of a snapshot, because only closing the store can interrupt that.
func TestStoppingDoesNotWaitForARestore(t *testing.T) {
	leader, _ := serve(t, Options{SnapshotFinishTimeout: 10 * time.Second})
	follower, _ := serve(t, Options{})
	follower.SetHandler(&stuckReceiver{test: t})
	answer(t, follower, func(any) any { follower.StopServing(); return nil })
	request := &raft.InstallSnapshotRequest{RPCHeader: header(leader), Term: 1, LastLogIndex: 9, Size: 100}
	err := leader.InstallSnapshot("m1", follower.LocalAddr(), request, new(raft.InstallSnapshotResponse), &bigSource{size: 100})
	if err == nil || !strings.Contains(err.Error(), errTransportClosedMessage) {
		t.Errorf("got %v", err)
	}
}
