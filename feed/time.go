package feed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// timeScans is the number of streams in which a time is looked for at once.
	timeScans = 16
	// skewMax is how far a consumer's clock may be ahead of this one.
	skewMax = time.Minute
	// statementsMax bounds what a search remembers. With more, a consumer may begin too early.
	statementsMax = 1 << 20
)

// isTime reports whether a start is meant as a time. No position looks so.
var isTime = regexp.MustCompile(`^\d{4}-\d\d-\d\d([T ][^,]*)?$`).MatchString

// parseTime reads a text for which isTime holds.
func parseTime(text string) (time.Time, error) {
	date, clock := text[:len(time.DateOnly)], "00:00:00Z"
	if text != date {
		clock = strings.ReplaceAll(text[len(date)+1:], " ", "+") // a URL's query turns the plus into a space
	}
	t, err := time.Parse(time.RFC3339, date+"T"+clock)
	if err != nil || t.After(time.Unix(0, math.MaxInt64)) {
		return t, status.Errorf(codes.InvalidArgument, "%.40q is no time: give a date in UTC, or a time with its zone, such as 2026-01-02T15:04:05Z", text)
	}
	if t.Unix() < 0 {
		return time.Unix(0, 0), nil
	}
	return t, nil
}

// resolveTime is resolve for the position before the first transaction of a time or a later one.
func (s Source) resolveTime(ctx context.Context, text string) (position, *storagepb.JournalState, error) {
	t, err := parseTime(text)
	if err != nil {
		return position{}, nil, err
	}
	end, journal, err := s.resolve(ctx, Now)
	if err != nil {
		return position{}, nil, err
	}
	search := &timeSearch{Source: s, from: t.UnixNano(), before: end.globalSeq, statements: map[uint64]bool{}}
	err = search.run(ctx)
	switch {
	case errors.Is(err, rpcerr.ErrTrimmed):
		err = s.errTimeTrimmed(ctx, journal, text)
	case err == nil && search.before == end.globalSeq && time.Until(t) > skewMax:
		err = status.Errorf(codes.InvalidArgument, "%s is in the future: check its zone, or follow after %q", text, Now)
	}
	return position{globalSeq: search.before}, journal, err
}

func (s Source) errTimeTrimmed(ctx context.Context, journal *storagepb.JournalState, text string) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	oldest, lake, err := history.Of(s.Storage).Oldest(ctx, journal)
	if err != nil {
		return err
	}
	return &PositionError{Resume: position{globalSeq: oldest}.String(), Lake: lake, reason: ErrTrimmed, message: fmt.Sprintf(
		"records since %s were trimmed: read those with global_seq up to %d by SQL from the lake, and then follow after %[2]d", text, oldest)}
}

// timeSearch asks every stream, because the times of a user's engine may go back.
type timeSearch struct {
	Source
	from int64

	mu         sync.Mutex
	before     uint64          // the position before the first event that was found
	statements map[uint64]bool // records from that time on for which isStatement holds
}

// isStatement reports whether a record may be a writer's own. It has the time of the writer's clock even among
// transactions that an engine dates back, so it does not show where a time begins.
func isStatement(r *record.Record) bool {
	return r.IsSequenceMark() || r.IsNote() || r.Type == record.TypeTaggedTexts || r.Type == record.TypeInstrumentListed || r.Type == record.TypePriceUnit
}

func (s *timeSearch) run(ctx context.Context) error {
	instruments, err := s.instruments(ctx)
	if err != nil {
		return err
	}
	scans, scanning := errgroup.WithContext(ctx)
	scans.SetLimit(timeScans)
	for _, instrument := range instruments {
		scans.Go(func() error { return s.scan(scanning, instrument) })
	}
	if err := scans.Wait(); err != nil {
		return err
	}
	// This stream may be all marks, so it is read last, and only up to the event that was found.
	if err := s.scan(ctx, record.MustSymbol(record.AccountStream)); err != nil {
		return err
	}
	for s.statements[s.before] {
		s.before--
	}
	return nil
}

// instruments returns those that may have records of the time.
func (s *timeSearch) instruments(ctx context.Context) (all []record.Symbol, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	if err := s.checkWhole(ctx); err != nil {
		return nil, err
	}
	err = s.Storage.AskAll(ctx, func(shards []client.Shard) error {
		all = nil
		for _, shard := range shards {
			held, err := s.Storage.DurableInstruments(ctx, shard.Name)
			if err != nil {
				return fmt.Errorf("shard %s: %w", shard.Name, err)
			}
			for _, st := range held.Instruments {
				hasEndedBefore := st.Released && st.LastTime < s.from
				if st.LastSeq > 0 && st.Instrument != record.AccountStream && !hasEndedBefore {
					var symbol record.Symbol
					copy(symbol[:], st.Instrument)
					all = append(all, symbol)
				}
			}
		}
		return nil
	})
	return all, err
}

// scan reads a stream up to its first valid event of the time.
func (s *timeSearch) scan(ctx context.Context, stream record.Symbol) error {
	const pageMin, pageMax = 16, 4096
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	span := client.Range{FromTime: s.from, Limit: pageMin}
	for {
		var page []record.Record
		err := s.Storage.Scan(ctx, stream, span, client.Replica{}, func(rs []record.Record) error {
			page = append(page, rs...)
			return nil
		})
		if err != nil || !s.mayImprove(page) {
			return err
		}
		voids, err := s.Storage.Voids(ctx, stream, client.Replica{})
		if err != nil {
			return err
		}
		isFound := s.take(page, voids)
		if isFound || uint64(len(page)) < span.Limit {
			return nil
		}
		span.FromSeq, span.Limit = page[len(page)-1].Seq+1, min(4*span.Limit, pageMax)
	}
}

func (s *timeSearch) mayImprove(page []record.Record) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(page) > 0 && page[0].GlobalSeq <= s.before
}

// take reports whether the records have an event.
func (s *timeSearch) take(page []record.Record, voids client.Voids) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range page {
		switch r := &page[i]; {
		case voids.CutOf(r.Seq) != nil, r.Type == record.TypeHistoryCut:
		case !isStatement(r), len(s.statements) == statementsMax:
			s.before = min(s.before, r.GlobalSeq-1)
			return true
		default:
			s.statements[r.GlobalSeq] = true
		}
	}
	return false
}
