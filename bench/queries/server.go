package queries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	startMax  = time.Minute
	pollEvery = 20 * time.Millisecond
	// repeats is how many queries make one sample.
	repeats = 5
)

// server is an SQL server of one lake, and a session with it.
type server struct {
	process *child.Process
	ports   ports.Set
	conn    *pgx.Conn
	asked   int
}

func startServer(ctx context.Context, lake string) (*server, error) {
	s := new(server)
	if err := s.start(ctx, lake); err != nil {
		s.stop(ctx)
		return nil, err
	}
	return s, nil
}

func (s *server) start(ctx context.Context, lake string) error {
	free, err := s.ports.Free(1)
	if err != nil {
		return err
	}
	command, err := child.SQL("--lake", lake, "--pg-listen", free[0])
	if err != nil {
		return err
	}
	if s.process, err = child.StartProcess(lake+".log", command...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	for {
		s.conn, err = pgx.Connect(ctx, "postgres://bench@"+free[0]+"/countinghouse?sslmode=disable&default_query_exec_mode=simple_protocol")
		if err == nil {
			return nil
		}
		ended := s.process.Check()
		if ended != nil || !sleep.For(ctx, pollEvery) {
			return cmp.Or(ended, err)
		}
	}
}

func (s *server) stop(ctx context.Context) {
	if s.conn != nil {
		s.conn.Close(ctx)
	}
	if s.process != nil {
		s.process.Stop(os.Interrupt)
	}
	s.ports.Release()
}

// ask returns a query's rows as text. Each statement gets another comment, so the server has not seen it before.
func (s *server) ask(ctx context.Context, query string) ([]string, error) {
	s.asked++
	rows, err := s.conn.Query(ctx, strings.Replace(query, "select", fmt.Sprintf("select /* %d */", s.asked), 1))
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) { return fmt.Sprintf("%q", row.RawValues()), nil })
}

// checkSame fails unless two queries give the same rows, and at least one.
func (s *server) checkSame(ctx context.Context, query, other string) error {
	rows, err := s.ask(ctx, query)
	expected, otherErr := s.ask(ctx, other)
	if err := errors.Join(err, otherErr); err != nil {
		return err
	}
	if len(rows) == 0 || !slices.Equal(rows, expected) {
		return fmt.Errorf("the lake gives %d rows, and the file %d other ones", len(rows), len(expected))
	}
	return nil
}

// timer measures the server's processor time for a query, after one run that does not count.
func (s *server) timer(query string) func(context.Context) (measure.Sample, error) {
	return func(ctx context.Context) (measure.Sample, error) {
		if _, err := s.ask(ctx, query); err != nil {
			return measure.Sample{}, err
		}
		before, err := measure.ProcessorTime(s.process.Pid)
		for i := 0; i < repeats && err == nil; i++ {
			_, err = s.ask(ctx, query)
		}
		after, afterErr := measure.ProcessorTime(s.process.Pid)
		return measure.Sample{Value: 1000 * (after - before).Seconds() / repeats}, errors.Join(err, afterErr)
	}
}
