// Command engine stands for your own matching engine: it stores made-up orders and trades. Kill it at any time and start it again:
// it gets its book back from one call, and each trade is stored once. It publishes to a running "countinghouse up".
//
// With -dir it has an outbox of its own instead, which needs Linux. A second copy with the same -shards and another -dir then waits,
// and takes over.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	ch "github.com/countinghouse/countinghouse"
)

// patience bounds each wait for storage.
const patience = 2 * time.Minute

// open waits while another writer with an outbox is alive.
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

// readBook returns the ids of the resting orders, as they queue.
func readBook(w *ch.Writer, o ch.WriterOptions) (book []string, err error) {
	lookups, err := ch.OpenLookups(ch.LookupOptions{Servers: o.Servers, Key: o.Key, Shards: w.Shards()})
	if err != nil {
		return nil, err
	}
	defer lookups.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	present, err := lookups.Present(ctx, "")
	if err != nil {
		return nil, err
	}
	if present.Sequence != w.Sequence() {
		return nil, errors.New("another engine is publishing")
	}
	for _, order := range present.Orders {
		book = append(book, order.ID)
	}
	return book, nil
}

// restingMax is how many orders rest in the book. Each has a price of its own.
const restingMax = 100

// match makes transaction n: a buyer takes the oldest order of a full book, and a new one joins the queue. It returns the book after that.
func match(n uint64, book []string) ([]ch.Entry, []string) {
	price, quantity := ch.Decimal{Units: 10000 + int64(n%restingMax), Scale: 2}, ch.MustDecimal("0.3")
	trade := ch.Trade{Instrument: "ABC", ID: n, Price: price, Quantity: quantity, TakerSide: ch.Buy}
	if len(book) == restingMax {
		trade.MakerOrderText, book = book[0], book[1:]
	}
	order := ch.Order{Instrument: "ABC", IDText: fmt.Sprint("order-", n), Side: ch.Sell, Price: price, Quantity: quantity}
	return []ch.Entry{trade, order}, append(book, order.IDText)
}

func main() {
	var o ch.WriterOptions
	servers := flag.String("servers", "127.0.0.1:7070", "host:port of up or a sidecar, or of both sidecars of a pair with a comma between them")
	flag.StringVar(&o.Dir, "dir", "", "directory for an outbox in this process, in place of -servers")
	flag.StringVar(&o.Shards, "shards", "", "with -dir: shard map (default: an embedded node)")
	flag.StringVar(&o.Engine, "engine", "example", "name of this engine")
	through := flag.String("through", "1000", "number of the last trade")
	flag.Parse()
	last, err := strconv.ParseUint(*through, 10, 64)
	if err != nil {
		log.Fatal("-through: ", err)
	}
	if o.Dir == "" {
		o.Servers, o.Key = strings.Split(*servers, ","), os.Getenv("COUNTINGHOUSE_KEY")
	}

	w, err := open(o)
	if err != nil {
		log.Fatal(err)
	}
	book, err := readBook(w, o)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("continuing after", w.Sequence(), "with", len(book), "orders")
	var kept []uint64 // stands for the input from which a real engine could make its transactions again
	for n := w.Sequence() + 1; n <= last; n = w.Sequence() + 1 {
		time.Sleep(time.Millisecond) // a real engine would wait for a request here
		entries, next := match(n, book)
		err := w.Publish(n, entries...)
		if errors.Is(err, ch.ErrFull) {
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		book, kept = next, append(kept, n)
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
