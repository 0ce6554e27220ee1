package clusters

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// queryRepeats is how many queries make one sample.
const queryRepeats = 20

// compareQueries asks for one cluster's trades: a server of that cluster alone, and a server of 16 clusters.
func compareQueries(ctx context.Context, b *measure.Bench) error {
	trades := 25_000
	if b.Quick {
		trades = 2_000
	}
	v, err := startVenue(ctx, b, 16, 0)
	if err != nil {
		return err
	}
	defer v.close()
	if err := v.fill(ctx, trades); err != nil {
		return err
	}
	if err := v.export(ctx); err != nil {
		return err
	}
	file, err := v.list(len(v.entries))
	if err != nil {
		return err
	}
	one := v.entries[0]
	alone, err := v.startSQL(ctx, "--shards", one.Shards, "--lake", one.Lake)
	if err != nil {
		return err
	}
	common, err := v.startSQL(ctx, "--clusters", file)
	if err != nil {
		return err
	}
	for _, q := range []struct{ name, text string }{
		{results.CountOfOne, "select count(*) from trades"}, {results.BarsOfOne, "select sum(trades)::bigint from bars('1m')"},
	} {
		err := b.Compare(ctx, measure.Case{Name: q.name, Unit: "ms", LowerIsBetter: true},
			measure.Contestant{System: results.Clusters(1), Run: alone.timer(q.text, trades)},
			measure.Contestant{System: results.Clusters(len(v.entries)), Ours: true, Run: common.timer(q.text+" where cluster = '"+one.Name+"'", trades)})
		if err != nil {
			return err
		}
	}
	return nil
}

// export brings each lake up to date.
func (v *venue) export(ctx context.Context) error {
	for _, c := range v.entries {
		command, err := child.Exporter("--shards", c.Shards, "--lake", c.Lake, "--once")
		if err != nil {
			return err
		}
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("export %s: %w: %s", c.Name, err, out)
		}
	}
	return nil
}

// sqlServer is a process and a session with it.
type sqlServer struct {
	pid  int
	conn *pgx.Conn
}

// startSQL starts a server, which has then read all its clusters once.
func (v *venue) startSQL(ctx context.Context, args ...string) (*sqlServer, error) {
	address, err := v.serve(ctx, child.SQL, append(args, "--pg-listen")...)
	if err != nil {
		return nil, err
	}
	conn, err := pgx.Connect(ctx, "postgres://bench@"+address+"/countinghouse?sslmode=disable&default_query_exec_mode=simple_protocol")
	if err != nil {
		return nil, err
	}
	v.undo = append(v.undo, func() { conn.Close(ctx) })
	_, err = conn.Exec(ctx, "select count(*) from trades")
	return &sqlServer{v.processes[len(v.processes)-1].Pid, conn}, err
}

// timer measures the server's processor time for a query that it has answered before.
func (s *sqlServer) timer(query string, want int) func(context.Context) (measure.Sample, error) {
	return func(ctx context.Context) (measure.Sample, error) {
		if err := s.ask(ctx, query, want); err != nil {
			return measure.Sample{}, err
		}
		before, err := measure.ProcessorTime(s.pid)
		for i := 0; i < queryRepeats && err == nil; i++ {
			err = s.ask(ctx, query, want)
		}
		after, afterErr := measure.ProcessorTime(s.pid)
		return measure.Sample{Value: 1000 * (after - before).Seconds() / queryRepeats}, errors.Join(err, afterErr)
	}
}

func (s *sqlServer) ask(ctx context.Context, query string, want int) error {
	var got int
	err := s.conn.QueryRow(ctx, query).Scan(&got)
	if err == nil && got != want {
		return fmt.Errorf("%s: %d of %d trades", query, got, want)
	}
	return err
}
