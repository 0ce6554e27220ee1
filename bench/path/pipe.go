package path

import (
	"context"
	"io/fs"
	"path/filepath"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// lookEvery is how often a pipe's stages are asked how far they are.
const lookEvery = 500 * time.Millisecond

// A pipe is all that follows a writer. It holds the writer up while any stage lags too far, so the rate is one that can
// last. The zero value has no stages.
type pipe struct {
	end    func() uint64 // the last durable position
	stages []stage
	dirs   []string // of the members

	heldFor atomic.Int64 // see held

	mu     sync.Mutex
	looks  []look
	isFull bool
	err    error
}

// A stage follows the writer.
type stage struct {
	name     string
	lagMax   time.Duration
	position func(context.Context) (uint64, error)
}

// A look is a pipe's state at one time.
type look struct {
	at      time.Time
	end     uint64
	figures map[string]float64 // each stage's lag in seconds, and results.Disk
}

func (p *pipe) awaitRoom(ctx context.Context) error {
	for {
		p.mu.Lock()
		isFull, err := p.isFull, p.err
		p.mu.Unlock()
		if !isFull || err != nil {
			return err
		}
		began := time.Now()
		if !sleep.For(ctx, 5*pollEvery) {
			return ctx.Err()
		}
		p.heldFor.Add(int64(time.Since(began)))
	}
}

// held returns how long the writer has waited for room so far.
func (p *pipe) held() time.Duration { return time.Duration(p.heldFor.Load()) }

func (p *pipe) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

func (p *pipe) watch(ctx context.Context) {
	for sleep.For(ctx, lookEvery) {
		if err := p.look(ctx); err != nil {
			p.fail(err)
		}
	}
}

// look takes a stage's lag to be the age of the oldest record that it lacks.
func (p *pipe) look(ctx context.Context) error {
	now, isFull := look{time.Now(), p.end(), map[string]float64{}}, false
	if len(p.looks)%10 == 0 { // it is too costly for each look
		now.figures[results.Disk] = megabytesIn(p.dirs)
	}
	for _, s := range p.stages {
		position, err := s.position(ctx)
		if err != nil {
			return err
		}
		var lag time.Duration
		if i := sort.Search(len(p.looks), func(i int) bool { return p.looks[i].end > position }); i < len(p.looks) {
			lag = now.at.Sub(p.looks[i].at)
		}
		now.figures[s.name], isFull = lag.Seconds(), isFull || lag > s.lagMax
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.looks, p.isFull = append(p.looks, now), isFull
	return nil
}

// peaks returns the highest value of each figure in each third of the time since began.
func (p *pipe) peaks(began time.Time) map[string]float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	peaks, length := map[string]float64{}, time.Since(began)+1
	for _, l := range p.looks {
		if l.at.Before(began) {
			continue
		}
		third := results.Thirds[3*l.at.Sub(began)/length]
		for name, v := range l.figures {
			peaks[name+third] = max(peaks[name+third], v)
		}
	}
	return peaks
}

// megabytesIn skips the files that vanish meanwhile, and counts hard links once.
func megabytesIn(dirs []string) (megabytes float64) {
	seen := map[uint64]bool{}
	for _, dir := range dirs {
		_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
			if err != nil {
				return nil
			}
			if file := info.Sys().(*syscall.Stat_t); !seen[file.Ino] {
				seen[file.Ino] = true
				megabytes += float64(file.Blocks) * 512 / 1e6
			}
			return nil
		})
	}
	return megabytes
}
