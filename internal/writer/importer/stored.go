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
	"strings"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
	"github.com/countinghouse/countinghouse/record"
)

const sqlProgram = "countinghouse-sql"

// stored gives a job the terms and the trades that a store has.
type stored struct {
	*job
	from    *store
	through uint64 // the last record that was read
	trades  int64
}

// readStore prefers the lake, where a query reads only the files' time. The feed has the rest.
func (j *job) readStore(ctx context.Context, from *store) error {
	s := &stored{job: j, from: from}
	lake, end := from.lake, from.lakeEnd
	for {
		if end > s.through {
			if err := s.readLake(ctx, lake, end); err != nil {
				return fmt.Errorf("compare with the trades in the lake %s: %w", lake, err)
			}
		}
		err := s.readFeed(ctx)
		var trimmed *feed.PositionError
		if !errors.Is(err, feed.ErrTrimmed) || !errors.As(err, &trimmed) {
			return err
		}
		lake, end = trimmed.Lake, numberOf(trimmed.Resume)
		if end <= s.through {
			return err
		}
	}
}

func (s *stored) readFeed(ctx context.Context) error {
	req := &feedpb.FollowRequest{After: strconv.FormatUint(s.through, 10), Types: []string{"trade", "listing"}, UntilNow: true}
	return s.from.feed.Follow(ctx, req, func(t *feedpb.Transaction) error {
		for _, e := range t.Events {
			if err := s.takeEvent(e); err != nil {
				return err
			}
			s.through = e.GlobalSeq
		}
		return nil
	})
}

func (s *stored) takeEvent(e *feedpb.Event) error {
	if l := e.GetListing(); l != nil {
		return s.takeTerms(e.Instrument, l.Tick, l.Lot)
	}
	t := e.GetTrade()
	id := t.GetTradeText()
	if id == "" && t.GetTradeId() != 0 {
		id = strconv.FormatUint(t.GetTradeId(), 10)
	}
	return s.takeTrade(e.Instrument, tradefile.Trade{Time: e.Time, ID: id, Side: record.Side(t.GetTakerSide())}, t.GetPrice(), t.GetQuantity(), string(e.Data))
}

func (s *stored) takeTerms(instrument, tick, lot string) (err error) {
	m := s.named[instrument]
	if m == nil {
		return nil
	}
	if m.storedTick, err = parseExact(tick); err != nil || lot == "" {
		return err
	}
	m.storedLot, err = parseExact(lot)
	return err
}

func (s *stored) takeTrade(instrument string, t tradefile.Trade, price, quantity, data string) error {
	s.trades++
	if s.trades%progressRows == 0 {
		s.print.Progress("read %s stored trades", output.Count(s.trades))
	}
	if t.Time < s.first || t.Time > s.last {
		return nil
	}
	var priceErr, quantityErr error
	t.Price, priceErr = parseExact(price)
	t.Quantity, quantityErr = parseExact(quantity)
	if err := cmp.Or(priceErr, quantityErr); err != nil {
		return fmt.Errorf("a stored trade of %s: %w", instrument, err)
	}
	s.twins.note(instrument, t)
	m := s.named[instrument]
	if m == nil {
		return nil
	}
	t.ID = strings.Clone(t.ID)
	return s.sorter.add(row{Trade: t, market: m.index, series: inStore, origin: parseOrigin(data)})
}

func parseExact(text string) (decimal.Decimal, error) {
	n, isNumber := table.Parse(text)
	d, fits := tradefile.Exact(n)
	if !isNumber || !fits {
		return d, fmt.Errorf("%.40q is no number of up to %d digits and %d decimals", text, decimal.DigitsMax, table.DecimalsMax)
	}
	return d, nil
}

// lakeQuery gives rows of three kinds: the last sequence mark, which is never trimmed, the terms, and the trades.
const lakeQuery = `SELECT 'end', '', coalesce(max(global_seq), 0), '', '', '', '', '' FROM cash_movements
UNION ALL SELECT 'terms', instrument, 0, tick_size::VARCHAR, lot::VARCHAR, '', '', '' FROM instruments
UNION ALL SELECT 'trade', instrument, time_ns, price::VARCHAR, quantity::VARCHAR, taker_side, coalesce(trade_text, nullif(trade_id, 0)::VARCHAR), data::VARCHAR
FROM trades WHERE global_seq > %d AND global_seq <= %d AND time BETWEEN '%s' AND '%s'`

var sides = map[string]record.Side{"buy": record.Buy, "sell": record.Sell}

// readLake reads up to the record end.
func (s *stored) readLake(ctx context.Context, lake string, end uint64) error {
	const microsecond = 1000 // SQL's times are no finer
	var reach int64
	query := fmt.Sprintf(lakeQuery, s.through, end, timeText(s.first-microsecond), timeText(s.last+microsecond))
	err := runQuery(ctx, lake, query, func(cells []string) error {
		number, err := strconv.ParseInt(cells[2], 10, 64)
		if err != nil {
			return err
		}
		switch cells[0] {
		case "end":
			reach = number
			return nil
		case "terms":
			return s.takeTerms(cells[1], cells[3], cells[4])
		}
		return s.takeTrade(cells[1], tradefile.Trade{Time: number, Side: sides[cells[5]], ID: cells[6]}, cells[3], cells[4], cells[7])
	})
	if err == nil && uint64(reach) < end && lake != s.from.lake {
		return fmt.Errorf("it ends before record %d, so it is not the cluster's lake: import on a machine that can read that", end)
	}
	s.through = end
	return err
}

func runQuery(ctx context.Context, lake, query string, yield func(cells []string) error) error {
	path, err := program.Beside(sqlProgram)
	if err != nil {
		return err
	}
	var complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, path, "--lake", lake, "--output", "csv", "--raw", "--log-level", "error", "--command", query)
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
