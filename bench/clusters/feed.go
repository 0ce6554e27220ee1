package clusters

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// compareFeeds reads the same number of stored trades from the feed of one cluster, and from common feeds.
func compareFeeds(ctx context.Context, b *measure.Bench) error {
	trades, sizes := 20_000, []int{1, 4, 8, 16}
	if b.Quick {
		trades, sizes = 10_000, []int{1, 4}
	}
	v, err := startVenue(ctx, b, slices.Max(sizes), 0)
	if err != nil {
		return err
	}
	defer v.close()
	if err := v.fill(ctx, trades); err != nil {
		return err
	}
	for _, way := range []string{results.FeedInGo, results.FeedByGRPC, results.FeedByHTTP} {
		var all []measure.Contestant
		for _, n := range sizes {
			all = append(all, measure.Contestant{System: results.Clusters(n), Ours: n == len(v.entries), Run: func(ctx context.Context) (measure.Sample, error) {
				used, err := v.timeFeed(ctx, way, n, trades)
				return measure.Sample{Value: float64(used) / float64(len(v.entries)*trades)}, err
			}})
		}
		if err := b.Compare(ctx, measure.Case{Name: way, Unit: "ns/record", LowerIsBetter: true}, all...); err != nil {
			return err
		}
	}
	return nil
}

func (v *venue) fill(ctx context.Context, tradesOfEach int) error {
	var g errgroup.Group
	g.SetLimit(4)
	for _, c := range v.entries {
		g.Go(func() error {
			w, err := v.openWriter(ctx, c)
			if err != nil {
				return err
			}
			return errors.Join(v.publish(ctx, w, tradesOfEach), w.Close())
		})
	}
	return g.Wait()
}

// timeFeed reads the first n clusters again and again, until it has as many trades as all clusters hold.
func (v *venue) timeFeed(ctx context.Context, way string, n, tradesOfEach int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	defer v.stopPrograms()
	o, err := v.offer(ctx, way, n)
	if err != nil {
		return 0, err
	}
	before, err := v.processorTime(way)
	for i := 0; i < len(v.entries)/n && err == nil; i++ {
		if way == results.FeedByHTTP {
			err = consumeEvents(ctx, o.Servers[0], n*tradesOfEach)
		} else {
			_, err = consume(ctx, o, n*tradesOfEach)
		}
	}
	if err != nil {
		return 0, err
	}
	after, err := v.processorTime(way)
	return after - before, err
}

// offer says where the feed of the first n clusters is, and starts its server if it needs one. One cluster has its own feed.
func (v *venue) offer(ctx context.Context, way string, n int) (o countinghouse.FollowOptions, err error) {
	var args []string
	if n == 1 {
		o.Shards = v.entries[0].Shards
		args = []string{"sidecar", "--shards", o.Shards, "--listen"}
	} else {
		o.Clusters, err = v.list(n)
		args = []string{"feed", "--clusters", o.Clusters, "--listen"}
	}
	if err != nil || way == results.FeedInGo {
		return o, err
	}
	if way == results.FeedByHTTP {
		args = append(args, "127.0.0.1:0", "--http-listen")
	}
	address, err := v.serve(ctx, child.Command, args...)
	return countinghouse.FollowOptions{Servers: []string{address}}, err
}

// processorTime is that of the server, and of the consumer if that is the Go package.
func (v *venue) processorTime(way string) (sum time.Duration, err error) {
	if way != results.FeedByHTTP {
		sum, err = measure.ProcessorTime(os.Getpid())
	}
	for _, p := range v.processes {
		used, failed := measure.ProcessorTime(p.Pid)
		sum, err = sum+used, errors.Join(err, failed)
	}
	return sum, err
}

func consumeEvents(ctx context.Context, address string, trades int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/v1/feed?types=trade&untilNow=true", nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	lines, got := bufio.NewScanner(answer.Body), 0
	lines.Buffer(make([]byte, 1<<20), 1<<20)
	for lines.Scan() {
		if bytes.Contains(lines.Bytes(), []byte(`"type":"trade"`)) {
			got++
		}
	}
	if got != trades {
		return errors.Join(fmt.Errorf("%s, with %d of %d trades", answer.Status, got, trades), lines.Err())
	}
	return nil
}
