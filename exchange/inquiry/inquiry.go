// Package inquiry asks an exchange for the owners of accounts and the units of instruments, on behalf of a feed.
package inquiry

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/connect"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// pageInstruments is the size of a page of the exchange's list. Orders wait while the exchange copies one.
const pageInstruments = 2000

type exchange struct{ conn grpc.ClientConnInterface }

// Over returns the exchange behind a connection.
func Over(conn grpc.ClientConnInterface) catalog.Exchange { return exchange{conn} }

// Dial is a catalog.DialExchange.
func Dial(ctx context.Context, addresses []string, certificates *identity.Source) (catalog.Exchange, error) {
	conn, err := connect.Dial(ctx, addresses, certificates)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // it has only read
	return Over(conn), nil
}

// Owns implements catalog.Exchange.
func (x exchange) Owns(ctx context.Context, participant string, account uint64) (own bool, err error) {
	limited := func(err error) bool { return status.Code(err) == codes.ResourceExhausted }
	err = resend.Loop{Again: limited}.Do(ctx, func(ctx context.Context) error {
		answer, err := pb.NewAccountsClient(x.conn).Account(ctx, &pb.AccountRequest{Account: account, Limit: 1})
		own = err == nil && answer.Participant == participant
		return err
	})
	if err == nil || resend.Reason(err) == "not-your-account" || resend.Reason(err) == "unknown-account" {
		return own, nil
	}
	// The exchange's message may name the account.
	return false, status.Errorf(codes.Unavailable, "the exchange does not tell the owner of an account (%s)", status.Code(err))
}

// EachListed implements catalog.Exchange.
func (x exchange) EachListed(ctx context.Context, yield func(catalog.Listed) error) error {
	req := &pb.InstrumentsRequest{Limit: pageInstruments}
	for more := true; more; {
		page, err := pb.NewMarketDataClient(x.conn).Instruments(ctx, req)
		if err != nil {
			return err
		}
		for _, in := range page.Instruments {
			listed, err := unitsOf(in, page.Currency)
			if err != nil {
				return err
			}
			if err := yield(listed); err != nil {
				return err
			}
			req.AfterInstrument = in.Name
		}
		more = page.More
	}
	return nil
}

func unitsOf(in *pb.Instrument, currency string) (catalog.Listed, error) {
	tick, err := order.ParseTick(in.Tick)
	if err != nil {
		return catalog.Listed{}, err
	}
	l := catalog.Listed{Name: in.Name, Tick: int64(tick.TickSize), Decimals: tick.Decimals}
	if in.Base != "" {
		l.Base = *catalog.NewAsset(in.Base, decimalsOf(in.Lot))
		base := order.Asset(l.Base)
		if l.BaseLot, err = base.Parse(in.Lot); err != nil {
			return l, err
		}
	}
	if in.Quote != "" && in.Quote != currency {
		l.Quote = *catalog.NewAsset(in.Quote, decimalsOf(in.TickValueDecimal)) // a quote asset has the decimals of the currency
	} else {
		l.Currency = catalog.NewAsset(currency, decimalsOf(in.TickValueDecimal))
	}
	return l, nil
}

func decimalsOf(amount string) uint8 {
	_, fraction, _ := strings.Cut(amount, ".")
	return uint8(len(fraction))
}
