package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/role"
	"github.com/countinghouse/countinghouse/exchange/server/metrics"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
)

type accounts struct {
	pb.UnimplementedAccountsServer
	*Server
}

func (a *accounts) OpenAccount(ctx context.Context, r *pb.OpenAccountRequest) (*pb.AccountResponse, error) {
	participant := record.Symbol{}
	if r.Participant != "" {
		if _, err := (identity.Identity{Cluster: "any", Role: identity.Trader, Participant: r.Participant}).URL(); err != nil {
			return nil, invalid("participant", "%q is not valid in a certificate: use letters, digits, dots and hyphens", r.Participant)
		}
		var err error
		if participant, err = record.MakeSymbol(r.Participant); err != nil {
			return nil, invalid("participant", "%v", err)
		}
	}
	by, err := a.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	res, view := a.x.Router().AccountRequest(r.Account, by.sign(func(now int64, e *core.Exchange) core.Receipt {
		return e.OpenAccountOf(now, r.Account, participant)
	}))
	if res.Reason == risk.AccountExists && !a.final(ctx, 0) { // a retry takes this answer for success
		return nil, statusOf(res.Reason, fmt.Sprintf("account %d, which may not be durable yet", r.Account))
	}
	out, err := a.answer(r.Account, "", res, view)
	if err == nil {
		out.NotDurable = !a.final(ctx, res.GlobalSeq)
	}
	return out, err
}

func (a *accounts) Deposit(ctx context.Context, r *pb.CashRequest) (*pb.AccountResponse, error) {
	return a.move(ctx, r, record.TypeDeposit)
}

func (a *accounts) Withdraw(ctx context.Context, r *pb.CashRequest) (*pb.AccountResponse, error) {
	return a.move(ctx, r, record.TypeWithdraw)
}

// move executes a deposit or withdrawal.
func (a *accounts) move(ctx context.Context, r *pb.CashRequest, typ record.Type) (*pb.AccountResponse, error) {
	do, err := a.movement(r, typ)
	if err != nil {
		return nil, err
	}
	by, err := a.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	call, end, err := a.beginMoneyCall()
	if err != nil {
		return nil, err
	}
	defer end()
	res, view := call.backend.Router().AccountRequest(r.Account, by.sign(func(now int64, e *core.Exchange) core.Receipt {
		return e.SentAfter(r.SentAfterGlobalSeq, func() core.Receipt { return do(now, e) })
	}))
	if res.Reason == risk.OK {
		if err := call.confirm(ctx, res.GlobalSeq); err != nil {
			return nil, err
		}
	}
	out, err := a.answer(r.Account, r.Asset, res, view)
	if err == nil {
		out.Balance, out.BalanceDecimal = res.Balance, a.money().FormatMoney(res.Balance)
		out.Epoch = call.epoch
	}
	return out, err
}

// movement checks a deposit or withdrawal, and returns the core call that moves the money, asset or lots.
func (a *accounts) movement(r *pb.CashRequest, typ record.Type) (func(int64, *core.Exchange) core.Receipt, error) {
	switch {
	case r.Asset != "" && (r.Instrument != "" || r.Volume != 0):
		return nil, invalid("asset", "%s, but instrument or volume name lots; leave both out, and set money to the amount of the asset", r.Asset)
	case r.Asset != "" && r.Asset != a.money().Currency:
		return a.assetMovement(r, typ)
	case r.Instrument != "" && r.Amount != 0:
		return nil, invalid("amount", "%d minor units of money, but instrument names an asset; set its volume and leave amount out", r.Amount)
	case r.Instrument != "" && r.Money != "":
		return nil, invalid("money", "%s, but instrument names an asset; set its volume and leave money out", r.Money)
	case r.Instrument != "":
		sym, terms, bad := a.termsOf(r.Instrument)
		if bad != nil {
			return nil, statusOf(bad.why, bad.message)
		}
		if terms.Paired() {
			return nil, invalid("instrument", "%s exchanges %s, which has one balance for all instruments; set asset to %[2]s and money to the amount", r.Instrument, terms.Base.Name)
		}
		return func(now int64, e *core.Exchange) core.Receipt {
			return e.MoveLots(now, typ, sym, r.Account, r.Volume, r.Reference)
		}, nil
	case r.Volume != 0:
		return nil, invalid("volume", "%d lots, but instrument does not say of which asset", r.Volume)
	}
	amount, err := a.amountOf(r, a.money().FormatMoney, a.money().ParseMoney)
	return func(now int64, e *core.Exchange) core.Receipt {
		if typ == record.TypeWithdraw {
			return e.Withdraw(now, r.Account, amount, r.Reference)
		}
		return e.Deposit(now, r.Account, amount, r.Reference)
	}, err
}

// assetMovement is movement for an asset other than the currency.
func (a *accounts) assetMovement(r *pb.CashRequest, typ record.Type) (func(int64, *core.Exchange) core.Receipt, error) {
	asset := a.assetOf(r.Asset)
	switch {
	case asset == nil && a.closed():
		return nil, statusOf(risk.Unavailable, "")
	case asset == nil:
		return nil, statusOf(risk.NotAnAsset, "asset: "+r.Asset)
	}
	amount, err := a.amountOf(r, asset.Format, asset.Parse)
	return func(now int64, e *core.Exchange) core.Receipt {
		return e.MoveAsset(now, typ, asset.Name, r.Account, amount, r.Reference)
	}, err
}

// assetOf returns a base or quote asset by name, or nil.
func (a *accounts) assetOf(name string) *order.Asset {
	sym, err := record.MakeSymbol(name)
	if err != nil {
		return nil
	}
	return a.x.Router().Asset(sym)
}

// amountOf returns how much money or how much of an asset a request moves, in minor units.
func (a *accounts) amountOf(r *pb.CashRequest, format func(int64) string, parse func(string) (int64, error)) (int64, error) {
	switch {
	case r.Money != "" && r.Amount != 0:
		return 0, invalid("money, amount", "both are set; set one")
	case r.Money == "" && r.Amount == 0:
		return 0, invalid("money", "missing; set it to a decimal such as \"%s\", or amount to minor units", format(1_000_000))
	case r.Money == "":
		return r.Amount, nil
	}
	amount, err := parse(r.Money)
	if err != nil {
		return 0, invalid("money", "%v", err)
	}
	return amount, nil
}

func (a *accounts) Account(ctx context.Context, r *pb.AccountRequest) (*pb.AccountResponse, error) {
	if err := a.notYours(ctx, r.Account); err != nil {
		return nil, err
	}
	if r.Limit > pageMax {
		return nil, invalid("limit", "%d; use up to %d, or 0 for all positions", r.Limit, pageMax)
	}
	return answerQuery(a.Server, r.Current, func() (*pb.AccountResponse, error) {
		view, ok := a.x.Router().Account(r.Account)
		if !ok {
			return nil, a.unknownAccount(r.Account)
		}
		out := a.account(&view)
		if r.Limit > 0 || r.AfterInstrument != "" {
			pagePositions(out, r.AfterInstrument, cmp.Or(int(r.Limit), len(out.Positions)))
		}
		return out, nil
	})
}

// pagePositions sorts the positions by name, and keeps up to limit of them after a name.
func pagePositions(a *pb.AccountResponse, after string, limit int) {
	rest := slices.DeleteFunc(a.Positions, func(p *pb.Position) bool { return p.Instrument <= after })
	slices.SortFunc(rest, func(p, q *pb.Position) int { return cmp.Compare(p.Instrument, q.Instrument) })
	a.Positions, a.MorePositions = rest[:min(len(rest), limit)], len(rest) > limit
}

func (a *accounts) CloseOuts(_ context.Context, r *pb.CloseOutsRequest) (*pb.CloseOutsResponse, error) {
	limit, err := pageOf(r.Limit)
	if err != nil {
		return nil, err
	}
	list, more, ok := a.x.Router().CloseOuts(r.AfterAccount, limit)
	if !ok {
		return nil, a.unknownAccount(r.AfterAccount)
	}
	out, money := &pb.CloseOutsResponse{More: more}, a.money()
	for _, c := range list {
		out.Accounts = append(out.Accounts, &pb.CloseOut{Account: c.ID, Available: c.Free, AvailableDecimal: money.FormatMoney(c.Free)})
	}
	return out, nil
}

// answer returns the account's state after a request, with the seq of the request's record.
func (a *accounts) answer(id uint64, asset string, res core.Receipt, view core.AccountView) (*pb.AccountResponse, error) {
	who := fmt.Sprintf("account %d", id)
	if res.Reason == risk.InsufficientFunds {
		if now, open := a.x.Router().Account(id); open {
			who += fmt.Sprintf(" has %s available", a.available(&now, asset))
		}
	}
	if err := statusOf(res.Reason, who); err != nil {
		return nil, err
	}
	out := a.account(&view)
	out.Seq = res.Seq
	if len(out.Positions) > pageMax { // an answer that is too large would look like a failure
		pagePositions(out, "", pageMax)
	}
	return out, nil
}

// available formats how much of its money or of an asset an account can withdraw.
func (a *accounts) available(v *core.AccountView, asset string) string {
	if asset == "" || asset == a.money().Currency {
		return grouped(a.money().FormatMoney(v.Available))
	}
	for i := range v.Assets {
		if x := &v.Assets[i]; x.Name.String() == asset {
			return grouped(x.Format(x.Free())) + " " + asset
		}
	}
	return "no " + asset
}

func (a *accounts) account(v *core.AccountView) *pb.AccountResponse {
	money := a.money().FormatMoney
	out := &pb.AccountResponse{
		Account: v.ID, Balance: v.Balance, Frozen: v.Frozen, Margin: v.Margin, Available: v.Available, Seq: v.Seq, Participant: v.Participant.String(), Trading: pb.Trading(v.Trading) + pb.Trading_TRADING_ALLOWED,
		BalanceDecimal: money(v.Balance), FrozenDecimal: money(v.Frozen), MarginDecimal: money(v.Margin), AvailableDecimal: money(v.Available),
	}
	for i := range v.Assets {
		x := &v.Assets[i]
		out.Assets = append(out.Assets, &pb.AssetBalance{Asset: x.Name.String(), Balance: x.Format(x.Balance), Locked: x.Format(x.Locked), Free: x.Format(x.Free())})
	}
	for i := range v.Positions {
		p := &v.Positions[i]
		tick := a.tickOf(p.Instrument)
		if tick != nil && tick.Paired() {
			continue // its holdings are listed under assets
		}
		out.Positions = append(out.Positions, &pb.Position{
			Instrument: a.nameOf(p.Instrument), LongToday: p.Long.Today.Volume, LongHistory: p.Long.History.Volume,
			ShortToday: p.Short.Today.Volume, ShortHistory: p.Short.History.Volume,
			Margin: p.Margin, Realised: p.Realised, Floating: p.Floating, Fees: p.Fees, LongFree: p.Free[0], ShortFree: p.Free[1],
			MarginDecimal: money(p.Margin), RealisedDecimal: money(p.Realised), FloatingDecimal: money(p.Floating), FeesDecimal: money(p.Fees),
			LongPrice: heldAt(tick, &p.Long), ShortPrice: heldAt(tick, &p.Short),
		})
	}
	return out
}

// heldAt returns the average price of the lots of a holding, empty for none.
func heldAt(tick *order.Instrument, h *account.Holding) string {
	if tick == nil || h.Volume() == 0 {
		return ""
	}
	return tick.FormatAverage(h.Cost(), h.Volume()*tick.TickValue)
}

type control struct {
	pb.UnimplementedControlServer
	*Server
}

// allInstruments stands for every instrument in a HaltRequest. It is not a valid name.
const allInstruments = "*"

// closeOutsMax bounds the accounts in a SettleResponse. With all instruments expiring, that is under 3 MiB.
const closeOutsMax = 100_000

// haltAll halts or resumes one instrument after the other.
func (c *control) haltAll(ctx context.Context, act func(record.Symbol) core.Receipt) (*pb.HaltResponse, error) {
	symbols, err := c.symbols("")
	if err != nil {
		return nil, err
	}
	for i, sym := range symbols {
		if why := act(sym).Reason; why != risk.OK && why != risk.Expired && why != risk.UnknownInstrument { // it may have been delisted meanwhile
			return nil, statusOf(why, fmt.Sprintf("%d of %d instruments are done: call again", i, len(symbols)))
		}
	}
	return &pb.HaltResponse{NotDurable: !c.final(ctx, 0)}, nil
}

func (c *control) Halt(ctx context.Context, r *pb.HaltRequest) (*pb.HaltResponse, error) {
	by, err := c.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	act := func(sym record.Symbol) core.Receipt {
		return c.x.Router().Control(by.sign(func(now int64, e *core.Exchange) core.Receipt {
			if r.Halt {
				return e.Halt(now, sym)
			}
			return e.Resume(now, sym)
		}))
	}
	if r.Instrument == allInstruments {
		return c.haltAll(ctx, act)
	}
	sym, _, bad := c.termsOf(r.Instrument)
	if bad != nil {
		return nil, statusOf(bad.why, bad.message)
	}
	if err := statusOf(act(sym).Reason, "instrument: "+r.Instrument); err != nil {
		return nil, err
	}
	return &pb.HaltResponse{NotDurable: !c.final(ctx, 0)}, nil
}

// Role returns the exchange's current role, such as active or standby.
func (c *control) Role(context.Context, *pb.RoleRequest) (*pb.RoleResponse, error) {
	now := c.x.Load()
	if now == nil {
		return nil, statusOf(risk.Unavailable, "")
	}
	stats := now.backend.Stats()
	own := pairhost.Role{Active: now.active, Stale: now.stale(), Refusal: c.refusal(), GlobalSeq: stats.Outbox.Published, LagRecords: stats.Subscriber.LagRecords}
	if x, delivers := now.backend.(interface{ Stall() time.Duration }); delivers {
		own.Stalled = x.Stall()
	}
	if c.options.Describe != nil {
		c.options.Describe(&own)
	}
	out := role.Response(own)
	out.UnsavedRecords = stats.Outbox.Published - min(stats.Outbox.Published, stats.Checkpoint.Newest)
	out.CheckpointSeconds = metrics.CheckpointAge(&stats)
	return out, nil
}

// State returns the hash of the exchange's state, and how far records are published and
// durable.
func (c *control) State(context.Context, *pb.StateRequest) (*pb.StateResponse, error) {
	c.writeCounts()
	state, err := c.x.State()
	if err != nil {
		return nil, statusOf(risk.Unavailable, "")
	}
	stats := c.x.Stats()
	return &pb.StateResponse{
		Hash: state.Hash(), GlobalSeq: state.GlobalSeq, Published: stats.Outbox.Published, Durable: stats.Subscriber.Cursor,
		Orders: stats.Core.Orders, Trades: stats.Core.Trades,
	}, nil
}
