package countinghouse_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/countinghouse/countinghouse"
)

// Place an order and cancel it. Start "countinghouse playground", and set EXCHANGES to the addresses of its two
// exchanges, separated by a comma. Either of them may die meanwhile.
func ExampleTrader() {
	ctx := context.Background()
	trader, err := countinghouse.Dial(countinghouse.DialOptions{Exchanges: strings.Split(os.Getenv("EXCHANGES"), ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer trader.Close()

	order, err := trader.Submit(ctx, countinghouse.SubmitRequest{
		Instrument: "IF2501", Account: 1000, Side: countinghouse.Buy, Price: countinghouse.MustDecimal("3700.2"), Volume: 2, Durable: true,
	})
	if errors.Is(err, countinghouse.ErrUnknownOutcome) {
		log.Fatalf("no exchange has answered: resend client order id %d later", order.ClientOrderID)
	} else if err != nil {
		log.Fatal(err)
	}
	fmt.Println(order.Remaining, "lots rest")

	if _, err := trader.Cancel(ctx, countinghouse.CancelRequest{Instrument: "IF2501", Account: 1000, OrderID: order.OrderID, Durable: true}); err != nil {
		log.Fatal(err)
	}
}
