package postgres

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	waitMax   = 5 * time.Minute
	pollEvery = 20 * time.Millisecond
)

// server is what both systems have.
type server struct {
	session
	process *child.Process
	ports   ports.Set
}

// connect waits until the server answers in SQL. Each of 64 callers can have a connection.
func (s *server) connect(ctx context.Context, address, database string) (err error) {
	s.pool, err = pgxpool.New(ctx, "postgres://bench@"+address+"/"+database+"?sslmode=disable&pool_max_conns=65")
	if err != nil {
		return err
	}
	return s.await(ctx, s.pool.Ping)
}

// await calls try until it succeeds, or the server has ended.
func (s *server) await(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		ended := s.process.Check()
		if ended != nil || !sleep.For(ctx, pollEvery) {
			return cmp.Or(ended, err)
		}
	}
}

func (s *server) stop() {
	if s.pool != nil {
		s.pool.Close()
	}
	if s.process != nil {
		s.process.Stop(os.Interrupt)
	}
	s.ports.Release()
}
