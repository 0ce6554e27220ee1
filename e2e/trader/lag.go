package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	lagEvery  = 50 * time.Millisecond
	lagRetry  = time.Second // for most of a run the standby does not exist, and each attempt asks DNS several times
	lagMetric = "countinghouse_subscriber_lag_age_seconds{shard=\""
)

// watchLag scrapes the metrics at url until ctx ends. It records, by shard, how long the oldest record has been waiting
// to be committed.
func (t *trader) watchLag(ctx context.Context, url string) {
	tick := time.NewTicker(lagEvery)
	defer tick.Stop()
	h := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableCompression: true}}
	for {
		select {
		case <-tick.C:
			// A failed scrape is skipped: the next one shows the wait.
			if _, absent := errors.AsType[*net.DNSError](lagOf(ctx, h, url, t.steps.waited)); absent {
				sleep.For(ctx, lagRetry)
			}
		case <-ctx.Done():
			return
		}
	}
}

func lagOf(ctx context.Context, h *http.Client, url string, note func(shard string, d time.Duration)) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	a, err := h.Do(r)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	lines := bufio.NewScanner(a.Body)
	for lines.Scan() {
		rest, ok := strings.CutPrefix(lines.Text(), lagMetric)
		if !ok {
			continue
		}
		shard, value, _ := strings.Cut(rest, "\"} ")
		seconds, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return fmt.Errorf("%s: %w", lines.Text(), err)
		}
		note(shard, time.Duration(seconds*float64(time.Second)))
	}
	return lines.Err()
}
