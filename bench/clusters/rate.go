package clusters

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

// memberBytesPerSecond is so low that eight clusters leave two cores partly idle.
const memberBytesPerSecond = 200_000

func compareRates(ctx context.Context, b *measure.Bench) error {
	trades, sizes := 60_000, []int{1, 4, 8}
	if b.Quick {
		trades, sizes = 4_000, []int{1, 4}
	}
	var all []measure.Contestant
	for _, n := range sizes {
		all = append(all, measure.Contestant{
			System: results.Clusters(n), Ours: n == sizes[len(sizes)-1], Durable: "on the one member, and in the lake",
			Run: func(ctx context.Context) (measure.Sample, error) {
				return measureRate(ctx, b, n, trades)
			},
		})
	}
	return b.Compare(ctx, measure.Case{Name: results.CommonRate, Unit: "records/s"}, all...)
}

// measureRate measures how fast n engines bring their trades to the readers.
func measureRate(ctx context.Context, b *measure.Bench, n, tradesOfEach int) (s measure.Sample, err error) {
	v, err := startVenue(ctx, b, n, memberBytesPerSecond)
	if err != nil {
		return s, err
	}
	defer v.close()
	p := &pipeline{venue: v}
	if err := p.start(ctx); err != nil {
		return s, err
	}
	if err := p.pass(ctx, 100); err != nil { // creates the tables and the connections
		return s, err
	}
	v.sent.Store(0)
	began := time.Now()
	err = p.pass(ctx, tradesOfEach)
	seconds := time.Since(began).Seconds()
	s.Value = float64(n*tradesOfEach) / seconds
	s.More = map[string]float64{"% of the members' capacity sent": 100 * float64(v.sent.Load()) / seconds / float64(n*memberBytesPerSecond)}
	return s, err
}

// pipeline has a writer and an exporter for each cluster, one feed server and one SQL server.
type pipeline struct {
	*venue
	writers  []*countinghouse.Writer
	consumer countinghouse.FollowOptions
	sql      *pgx.Conn
	passed   int // trades of all clusters
}

func (p *pipeline) start(ctx context.Context) error {
	for _, c := range p.entries {
		w, err := p.openWriter(ctx, c)
		if err != nil {
			return err
		}
		p.writers, p.undo = append(p.writers, w), append(p.undo, func() { w.Close() })
		if _, err := p.serve(ctx, child.Exporter, "--shards", c.Shards, "--lake", c.Lake, "--interval", "500ms", "--metrics-listen"); err != nil {
			return err
		}
	}
	file, err := p.list(len(p.entries))
	if err != nil {
		return err
	}
	feed, err := p.serve(ctx, child.Command, "feed", "--clusters", file, "--listen")
	if err != nil {
		return err
	}
	p.consumer.Servers = []string{feed}
	sql, err := p.serve(ctx, child.SQL, "--clusters", file, "--pg-listen")
	if err != nil {
		return err
	}
	p.sql, err = pgx.Connect(ctx, "postgres://bench@"+sql+"/countinghouse?sslmode=disable")
	if err == nil {
		p.undo = append(p.undo, func() { p.sql.Close(ctx) })
	}
	return err
}

// pass publishes trades in each cluster. It returns when shards, lakes and the consumer have all, and SQL has counted them.
func (p *pipeline) pass(ctx context.Context, tradesOfEach int) error {
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	g, passing := errgroup.WithContext(ctx)
	for i, w := range p.writers {
		g.Go(func() error {
			if err := p.publish(passing, w, tradesOfEach); err != nil {
				return err
			}
			end := w.Stats().Published
			return p.await(passing, func() bool {
				head, _ := lakehead.Read(p.entries[i].Lake) // it fails during the first export
				return head.End >= end
			})
		})
	}
	trades := len(p.writers) * tradesOfEach
	g.Go(func() (err error) {
		p.consumer.After, err = consume(passing, p.consumer, trades)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	p.passed += trades
	var counted int
	if err := p.sql.QueryRow(ctx, "select count(*) from trades").Scan(&counted); err != nil {
		return err
	}
	if counted != p.passed {
		return fmt.Errorf("SQL has %d of %d trades", counted, p.passed)
	}
	return nil
}
