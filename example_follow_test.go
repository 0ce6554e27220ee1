//go:build linux

package countinghouse_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/countinghouse/countinghouse"
)

// A clearing system takes each trade once. Here it stops after every transaction, and resumes from its position.
func ExampleFollow() {
	shards, stop := clusterWithTrades("100.25", "100.5")
	defer stop()

	position := "" // in practice, stored together with the trades
	for range 2 {
		options := countinghouse.FollowOptions{Shards: shards, After: position, Types: []string{"trade", "bust"}}
		for tx, err := range countinghouse.Follow(context.Background(), options) {
			if err != nil {
				log.Fatal(err)
			}
			for _, e := range tx.Events {
				trade := cmp.Or(e.Trade, e.Bust)
				fmt.Println(e.Type, trade.ID, "of", e.Instrument, "at", trade.Price)
			}
			position = tx.Position
			break
		}
	}
	// Output:
	// trade 1 of ABC at 100.25
	// trade 2 of ABC at 100.50
}

// clusterWithTrades runs an embedded node, and returns the file with its shard map.
func clusterWithTrades(prices ...string) (shards string, stop func()) {
	dir, err := os.MkdirTemp("", "engine")
	if err != nil {
		log.Fatal(err)
	}
	w, err := countinghouse.OpenWriter(context.Background(), countinghouse.WriterOptions{
		Engine: "example",
		Dir:    dir, BacklogBytes: 64 << 20, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: countinghouse.MustDecimal("0.01")}},
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, price := range prices {
		n := w.Sequence() + 1
		if err := w.Publish(n, countinghouse.Trade{Instrument: "ABC", ID: n, TakerSide: countinghouse.Buy, Price: countinghouse.MustDecimal(price), Volume: 1}); err != nil {
			log.Fatal(err)
		}
	}
	return w.Shards(), func() {
		if err := errors.Join(w.Close(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}
