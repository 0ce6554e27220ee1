package journal

import (
	"context"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// defaultSpacing is above half of a commit's time on one machine or in one rack. There, a second message in flight
	// would only make frames smaller.
	defaultSpacing = 2 * time.Millisecond
	// The fastest commit is taken from the last timedCommits, or from fewer if they took timedFor together: a new
	// leader may be much further away.
	timedCommits = 128
	timedFor     = time.Second
)

// message is frames that were sent together.
type message struct {
	frames int
	whole  []record.Record // of the transactions that end in these frames
	sent   time.Time
	stored func() error // see Frames.Post

	answered context.Context // nil until a task waits for the answer; done once err is set
	err      error
}

// flight is a Writer's unanswered messages. It spreads them evenly over the time of a commit.
type flight struct {
	host    task.Host
	window  int
	spacing time.Duration

	messages []*message // oldest first
	// Invariant: frames ≤ window.
	frames int
	took   []time.Duration // of the latest commits, oldest first
	sum    time.Duration   // of took
}

func (f *flight) add(m *message) { f.messages, f.frames = append(f.messages, m), f.frames+m.frames }

// next returns how long the next message has to wait, or false if it has to wait for an answer. The fastest commit sets
// the number of messages, because it shows the distance and not the load.
func (f *flight) next() (time.Duration, bool) {
	if len(f.took) == 0 || f.frames >= f.window {
		return 0, false
	}
	fastest := slices.Min(f.took)
	depth := min(fastest/f.spacing, time.Duration(f.window))
	if len(f.messages) >= int(depth) {
		return 0, false
	}
	return min(f.took[len(f.took)-1], 2*fastest)/depth - f.host.Since(f.messages[len(f.messages)-1].sent), true
}

// isIdleAndNear reports whether nothing is in flight, and the journal is too near for a second message.
func (f *flight) isIdleAndNear() bool {
	return len(f.messages) == 0 && slices.Min(f.took) < 2*f.spacing
}

// watch returns a context that ends when the oldest message has its answer.
func (f *flight) watch() context.Context {
	m := f.messages[0]
	if m.answered == nil {
		answered, done := context.WithCancel(context.Background())
		m.answered = answered
		f.host.Go(func() {
			defer done()
			m.err = m.stored()
		})
	}
	return m.answered
}

// land waits for the answer to the oldest message, and returns the records that it has made durable.
func (f *flight) land() ([]record.Record, error) {
	m := f.messages[0]
	if m.answered == nil {
		m.err = m.stored()
	} else {
		f.host.Join(m.answered.Done())
	}
	f.messages, f.frames = slices.Delete(f.messages, 0, 1), f.frames-m.frames
	f.timed(f.host.Since(m.sent))
	return m.whole, m.err
}

// timed notes the time of a commit. A single stall does not make it forget the earlier ones.
func (f *flight) timed(took time.Duration) {
	f.took, f.sum = append(f.took, took), f.sum+took
	for len(f.took) > timedCommits || len(f.took) > f.window && f.sum > timedFor {
		f.took, f.sum = f.took[1:], f.sum-f.took[0]
	}
}
