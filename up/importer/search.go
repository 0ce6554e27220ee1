package importer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const sqlProgram = "countinghouse-sql"

// search asks the lake and the feed for the same events.
type search struct {
	after, through uint64 // global sequence numbers; after rises as they are read

	// query gets a condition on global_seq. Its first two columns are global_seq and kind.
	query   func(within string) string
	orderBy string // a clause, or ""
	take    func(cells []string) error

	filter *feedpb.FollowRequest
	rowOf  func(*feedpb.Event) []string // as query would give it, or nil
}

var errEnough = errors.New("the search has reached its end")

// run prefers the lake, where a query reads little else. The feed has the rest.
func (s *search) run(ctx context.Context, from *store) error {
	lake, end := from.lake, from.lakeEnd
	for {
		if end > s.after {
			if err := s.readLake(ctx, lake, min(end, s.through), lake == from.lake); err != nil {
				return fmt.Errorf("compare with the trades in the lake %s: %w", lake, err)
			}
		}
		err := s.readFeed(ctx, from)
		var trimmed *feed.PositionError
		if !errors.Is(err, feed.ErrTrimmed) || !errors.As(err, &trimmed) {
			return err
		}
		lake, end = trimmed.Lake, numberOf(trimmed.Resume)
		if end <= s.after {
			return err
		}
	}
}

func (s *search) readFeed(ctx context.Context, from *store) error {
	if s.after >= s.through || from.feed == nil {
		return nil
	}
	s.filter.After, s.filter.UntilNow = strconv.FormatUint(s.after, 10), true
	err := from.feed.Follow(ctx, s.filter, func(t *feedpb.Transaction) error {
		for _, e := range t.Events {
			if e.GlobalSeq > s.through {
				return errEnough
			}
			if cells := s.rowOf(e); cells != nil {
				if err := s.take(cells); err != nil {
					return err
				}
			}
			s.after = e.GlobalSeq
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// reachQuery gives the lake's last sequence mark, which is never trimmed.
const reachQuery = ` UNION ALL BY NAME SELECT coalesce(max(global_seq), 0) AS global_seq, 'end' AS kind FROM stored.cash_movements`

// readLake reads up to the record end.
func (s *search) readLake(ctx context.Context, lake string, end uint64, isKnownToReach bool) error {
	var reach uint64
	query := "(" + s.query(fmt.Sprintf("global_seq > %d AND global_seq <= %d", s.after, end)) + ")" + reachQuery + s.orderBy
	err := runQuery(ctx, []string{"--lake", lake}, query, func(cells []string) error {
		if cells[1] == "end" {
			reach = numberOf(cells[0])
			return nil
		}
		return s.take(cells)
	})
	if err == nil && reach < end && !isKnownToReach {
		return fmt.Errorf("it ends before record %d, so it is not the cluster's lake: import on a machine that can read that", end)
	}
	s.after = end
	return err
}

func runQuery(ctx context.Context, source []string, query string, yield func(cells []string) error) error {
	path, err := program.Beside(sqlProgram)
	if err != nil {
		return err
	}
	var complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, path, append(source, "--output", "csv", "--raw", "--unfinished-imports", "--log-level", "error", "--command", query)...)
	cmd.Stderr = &complaint
	printed, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := eachRow(printed, yield); err != nil {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // err is the cause
		return cmp.Or(ctx.Err(), err)
	}
	if err := cmd.Wait(); err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%w: %s", err, bytes.TrimSpace(complaint.Bytes())))
	}
	return nil
}

// eachRow yields the rows below the header.
func eachRow(from io.Reader, yield func([]string) error) error {
	rows := csv.NewReader(from)
	rows.ReuseRecord = true
	for isHeader := true; ; isHeader = false {
		cells, err := rows.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && !isHeader {
			err = yield(cells)
		}
		if err != nil {
			return err
		}
	}
}
