package query

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

// Queries stay within their memory limit for strings and lists of any length, even when they run concurrently. A query that needs
// too much fails. The others succeed, at the latest once that query has freed its memory.
func TestMemoryIsBounded(t *testing.T) {
	long.Scenario(t)
	const memory = 256 << 20
	e := connect(t).engine
	run := func(text string) error {
		c, err := e.Connect()
		if err != nil {
			return err
		}
		defer c.Close()
		return drain(t, c, text)
	}
	small := []string{"SELECT repeat('x', 100) FROM range(1000000)", "SELECT range FROM range(10000000)", "SELECT repeat('x', 4000000)"}
	laketest.BoundMemory(t, memory*5/4, func() {
		var done sync.WaitGroup
		for _, text := range []string{
			"SELECT repeat('x', 1000000000)",
			"SELECT printf('%1000000000s', 'x')",
			"SELECT repeat('x', 1000000) FROM range(3000)",
			"SELECT unnest(range(1000000000)) LIMIT 3",
			"SELECT list(range) FROM range(100000000)",
			"SELECT string_agg(repeat('x', 1000), '') FROM range(1000000)",
		} {
			done.Go(func() {
				if err := run(text); !errors.Is(err, ErrMemory) {
					t.Errorf("%s: %v, want %v", text, err, ErrMemory)
				}
			})
		}
		for _, text := range small {
			done.Go(func() {
				if err := run(text); err != nil && !errors.Is(err, ErrMemory) {
					t.Errorf("%s: %v", text, err)
				}
			})
		}
		done.Wait()
	})
	for _, text := range small {
		if err := run(text); err != nil {
			t.Errorf("%s, alone: %v", text, err)
		}
	}
}

// The strings of a chunk of rows have a total bound, also if each is short enough and none reaches the result.
func TestStringsWithinAQueryAreBounded(t *testing.T) {
	long.Scenario(t)
	const memory = 256 << 20
	c := connect(t)
	const hashes = "SELECT max(hash(repeat('x', 400000) || range)) FROM range(%d)"
	laketest.BoundMemory(t, memory*5/4, func() {
		if err := drain(t, c, fmt.Sprintf(hashes, 2000)); !errors.Is(err, ErrMemory) {
			t.Errorf("got %v, want %v", err, ErrMemory)
		}
	})
	for range 3 { // together they exceed the bound, so what is freed must count no longer
		if err := drain(t, c, fmt.Sprintf(hashes, 300)); err != nil {
			t.Error(err)
		}
	}
}

// drain runs a query and reads all rows.
func drain(t *testing.T, c *Conn, text string) error {
	s, err := c.Prepare(t.Context(), text, nil)
	if err != nil {
		return err
	}
	r, err := c.Run(t.Context(), s, nil)
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		if _, n, err := r.Next(); err != nil || n == 0 {
			return err
		}
	}
}
