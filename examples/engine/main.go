//go:build linux

// Command engine stands for your own matching engine: it stores made-up trades. Kill it at any time and start it again,
// and each trade is stored once. A second copy with the same -shards and its own -dir waits, and takes over.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"strconv"
	"time"

	ch "github.com/countinghouse/countinghouse"
)

// patience bounds each wait for storage.
const patience = 2 * time.Minute

// open becomes the writer once no other one is alive.
func open(o ch.WriterOptions) (*ch.Writer, error) {
	for ; ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		w, err := ch.OpenWriter(ctx, o)
		cancel()
		if !errors.Is(err, ch.ErrOccupied) {
			return w, err
		}
		fmt.Println("waiting for the other writer to end")
	}
}

func main() {
	var o ch.WriterOptions
	flag.StringVar(&o.Dir, "dir", "data", "local directory")
	flag.StringVar(&o.Shards, "shards", "", "shard map (default: an embedded node)")
	flag.StringVar(&o.Engine, "engine", "example", "name of this engine")
	through := flag.String("through", "1000", "number of the last trade")
	flag.Parse()
	last, err := strconv.ParseUint(*through, 10, 64)
	if err != nil {
		log.Fatal("-through: ", err)
	}

	w, err := open(o)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("continuing after", w.Sequence())
	var kept []uint64 // stands for the input from which a real engine could make its transactions again
	for n := w.Sequence() + 1; n <= last; n = w.Sequence() + 1 {
		time.Sleep(time.Millisecond) // a real engine would match orders here
		trade := ch.Trade{Instrument: "ABC", ID: n, Price: ch.Decimal{Units: 10000 + int64(n%100), Scale: 2}, Quantity: ch.MustDecimal("0.3"), TakerSide: ch.Buy}
		err := w.Publish(n, trade)
		if errors.Is(err, ch.ErrFull) {
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		kept = append(kept, n)
		for durable := w.DurableSequence(); len(kept) > 0 && kept[0] <= durable; {
			kept = kept[1:]
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := errors.Join(w.WaitDurable(ctx), w.Close()); err != nil {
		log.Fatal(err)
	}
	fmt.Println("durable through", w.DurableSequence())
}
