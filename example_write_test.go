//go:build linux

package countinghouse_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/countinghouse/countinghouse"
)

// An engine stores a match as one transaction. Without Shards, the writer runs a storage node of its own.
func ExampleOpenWriter() {
	dir, _ := os.MkdirTemp("", "engine")
	defer os.RemoveAll(dir)

	ctx, price, quantity := context.Background(), countinghouse.MustDecimal("100.25"), countinghouse.MustDecimal("3")
	source := countinghouse.FieldsOf(map[string]string{"source": "web"})
	w, err := countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{
		Engine: "example", Dir: dir, BacklogBytes: 64 << 20,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer w.Close()
	err = w.Publish(w.Sequence()+1,
		countinghouse.Order{Instrument: "ABC", ID: 8, Account: 2, Side: countinghouse.Buy, Price: price, Quantity: quantity, Fields: source},
		countinghouse.Trade{Instrument: "ABC", ID: 1, TakerOrderID: 8, TakerAccount: 2, TakerSide: countinghouse.Buy, Price: price, Quantity: quantity},
		countinghouse.AccountUpdate{Instrument: "ABC", Account: 2, Long: 3, Balance: countinghouse.MustDecimal("699.25")},
	)
	if err != nil {
		log.Fatal(err)
	}
	if err := w.WaitDurable(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("durable through", w.DurableSequence())
	// Output: durable through 1
}

// After a restart the writer tells how far the engine has got, and refuses other content under a used number.
func ExampleWriter_Sequence() {
	dir, _ := os.MkdirTemp("", "engine")
	defer os.RemoveAll(dir)

	for _, volume := range []int64{3, 4} {
		w, err := countinghouse.OpenWriter(context.Background(), countinghouse.WriterOptions{
			Engine: "example",
			Dir:    dir, BacklogBytes: 64 << 20, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: countinghouse.MustDecimal("0.01")}},
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("continue after", w.Sequence())
		err = w.Publish(41, countinghouse.Trade{Instrument: "ABC", ID: 1, TakerSide: countinghouse.Buy, Price: countinghouse.MustDecimal("100.25"), Volume: volume})
		if err := errors.Join(err, w.Close()); err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// continue after 0
	// continue after 41
	// countinghouse: sequence 41 conflicts with what is stored: entry 0 has volume 3 not 4; continue after 41
}
