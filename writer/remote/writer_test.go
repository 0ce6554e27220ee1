package remote

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// These tests are about the waits, in virtual time. Those in package writer use a real sidecar.

// model is a pair of sidecars that keeps only numbers.
type model struct {
	mu      sync.Mutex
	run     uint64
	stored  []uint64
	silent  []string // the addresses that do not answer
	isStuck bool     // nothing becomes durable
	isFull  bool
	foreign uint64 // the number that has another transaction
}

func (m *model) set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *model) intercept(ctx context.Context, _ string, request, answer any, conn *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	req := new(pb.PublishRequest)
	if err := proto.Unmarshal(request.([]byte), req); err != nil {
		return err
	}
	isAnswered, err := m.publish(strings.TrimPrefix(conn.Target(), "passthrough:///"), req, answer.(*pb.Status))
	if isAnswered {
		return err
	}
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func (m *model) publish(address string, req *pb.PublishRequest, answer *pb.Status) (isAnswered bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := func() uint64 { return slices.Max(append([]uint64{0}, m.stored...)) }
	refuse := func(code codes.Code, taken int) error {
		s, _ := status.New(code, code.String()).WithDetails(&pb.Refusal{Taken: uint32(taken), Last: last(), Run: m.run})
		return s.Err()
	}
	if slices.Contains(m.silent, address) {
		return false, nil
	}
	after := req.GetAfter()
	for i, t := range req.Transactions {
		switch {
		case t.Sequence == m.foreign:
			return true, refuse(codes.AlreadyExists, i)
		case slices.Contains(m.stored, t.Sequence):
		case m.isFull:
			return true, refuse(codes.ResourceExhausted, i)
		case after != last():
			return true, refuse(codes.FailedPrecondition, i)
		default:
			m.stored = append(m.stored, t.Sequence)
		}
		after = t.Sequence
	}
	answer.Run, answer.Sequence = m.run, last()
	if !m.isStuck {
		answer.DurableSequence = last()
	}
	return !m.isStuck || !req.Durable, nil
}

func (m *model) open(t *testing.T) (*Writer, error) {
	dial := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(m.intercept)}
	return Open(t.Context(), Options{Servers: []string{"a:1", "b:1"}, Dial: dial, Log: slog.New(slog.DiscardHandler)})
}

// withModel runs a test on a writer whose sidecars have the number 1.
func withModel(t *testing.T, test func(*testing.T, *model, *Writer)) {
	synctest.Test(t, func(t *testing.T) {
		m := &model{run: 1, stored: []uint64{1}}
		w, err := m.open(t)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		test(t, m, w)
	})
}

// publish expects a call's error, and how long it takes.
func publish(t *testing.T, w *Writer, o writer.PublishOptions, want error, takes time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	began := time.Now()
	if _, err := w.Publish(ctx, o, nil); !errors.Is(err, want) || time.Since(began) != takes {
		t.Errorf("sequence %d: %v after %v; want %v after %v", o.Sequence, err, time.Since(began), want, takes)
	}
}

func number(sequence uint64) writer.PublishOptions { return writer.PublishOptions{Sequence: sequence} }

func (m *model) want(t *testing.T, numbers ...uint64) {
	t.Helper()
	m.set(func() {
		if !slices.Equal(m.stored, numbers) {
			t.Errorf("stored %v, want %v", m.stored, numbers)
		}
	})
}

func TestARunThatWouldLeaveAHoleIsRefused(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		publish(t, w, number(5), writer.ErrConflict, turnWait)
		publish(t, w, number(6), writer.ErrConflict, turnWait)
		publish(t, w, writer.PublishOptions{Sequence: 9, After: new(uint64(5))}, writer.ErrConflict, turnWait)
		m.set(func() { m.stored = append(m.stored, 2) }) // the last request of a killed engine arrives late
		publish(t, w, number(3), nil, turnWait)
		publish(t, w, writer.PublishOptions{Sequence: 9, After: new(uint64(3))}, nil, 0)
		m.want(t, 1, 2, 3, 9)
	})
}

func TestALoneEngineWaitsOnlyForItsFirstGap(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		publish(t, w, number(2), nil, 0)
		w.Skip(number(3))
		publish(t, w, number(4), nil, 0)
		publish(t, w, number(10), nil, turnWait)
		publish(t, w, number(20), nil, 0)
		m.want(t, 1, 2, 4, 10, 20)
	})
}

func TestConcurrentNumbersArePutInOrder(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		var calls sync.WaitGroup
		for _, c := range []struct {
			sequence uint64
			takes    time.Duration
		}{{4, 0}, {7, turnWait}, {3, 0}, {6, turnWait}, {2, 0}} { // 5 never comes
			calls.Go(func() { publish(t, w, number(c.sequence), nil, c.takes) })
			synctest.Wait()
		}
		calls.Wait()
		publish(t, w, number(9), nil, turnWait)
		m.want(t, 1, 2, 3, 4, 6, 7, 9)
	})
}

// hurry publishes with a deadline.
func hurry(t *testing.T, w *Writer, sequence uint64, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := w.Publish(ctx, number(sequence), nil)
	return err
}

func TestTheWaitForAGapOutlastsTheCallThatFoundIt(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		const limit = turnWait * 3 / 5
		publish(t, w, number(2), nil, 0)
		var calls sync.WaitGroup
		for _, sequence := range []uint64{4, 5} {
			calls.Go(func() {
				if err := hurry(t, w, sequence, limit); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "lower numbers") {
					t.Errorf("sequence %d: %v", sequence, err)
				}
			})
		}
		calls.Wait()
		publish(t, w, number(6), nil, turnWait-limit)
		publish(t, w, number(7), nil, 0)
		m.want(t, 1, 2, 6, 7)
	})
}

func TestACallThatFailsInTheClientHasHadItsTurn(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		for _, sequence := range []uint64{3, 2, 50, 70} {
			if err := hurry(t, w, sequence, 0); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("sequence %d: %v", sequence, err)
			}
		}
		publish(t, w, number(51), writer.ErrConflict, turnWait)
		publish(t, w, number(4), nil, 0)
		w.Skip(number(6))
		w.Skip(number(5))
		publish(t, w, number(7), nil, 0)
		w.Skip(number(90)) // Close must not end it again
		m.want(t, 1, 4, 7)
	})
}

func TestAConflictDoesNotAllowAHole(t *testing.T) {
	for _, stored := range [][]uint64{{1}, {1, 2}} {
		withModel(t, func(t *testing.T, m *model, w *Writer) {
			last := slices.Max(stored)
			m.set(func() { m.stored, m.foreign = stored, last })
			publish(t, w, number(last), writer.ErrConflict, 0)
			publish(t, w, number(1000), writer.ErrConflict, turnWait)
			m.want(t, stored...)
		})
	}
}

func TestASilentSidecarIsLeft(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		m.set(func() { m.silent = []string{"a:1"} })
		publish(t, w, number(2), nil, answerWaitMin+pauseMin)
		m.set(func() { m.silent = []string{"a:1", "b:1"} })
		publish(t, w, number(3), writer.ErrUnknownOutcome, Patience)
		if delay := w.Stats().Delay; delay == nil {
			t.Error("the statistics show no delay")
		}
		m.set(func() { m.silent = nil })
		if err := w.Close(); err != nil {
			t.Error(err)
		}
		m.want(t, 1, 2, 3)
	})
}

func TestStuckStorageHoldsUpOnlyThoseWhoWaitForIt(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		m.set(func() { m.isStuck = true })
		publish(t, w, number(2), nil, 0)
		var calls sync.WaitGroup
		calls.Go(func() { publish(t, w, writer.PublishOptions{Durable: true}, writer.ErrUnknownOutcome, Patience) })
		synctest.Wait()
		publish(t, w, writer.PublishOptions{}, nil, 0)
		calls.Wait()
		began := time.Now()
		if err := w.Close(); err == nil || !strings.Contains(err.Error(), "after 1 may be lost") || time.Since(began) != Patience {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestAFullSidecarIsAskedAgainUntilTheCallerGivesUp(t *testing.T) {
	withModel(t, func(t *testing.T, m *model, w *Writer) {
		m.set(func() { m.isFull = true })
		publish(t, w, number(2), writer.ErrFull, Patience)
		time.AfterFunc(time.Second, func() { m.set(func() { m.isFull = false }) })
		if sequence, err := w.Publish(t.Context(), writer.PublishOptions{}, nil); sequence != 2 || err != nil {
			t.Errorf("sequence %d: %v", sequence, err)
		}
		m.want(t, 1, 2)
	})
}

func TestOpeningFailsWithoutASidecarThatNamesItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, m := range map[string]*model{"upgrade it": {}, "deadline exceeded": {silent: []string{"a:1", "b:1"}}} {
			if _, err := m.open(t); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}
