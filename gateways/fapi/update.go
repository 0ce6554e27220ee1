package fapi

import (
	"maps"
	"slices"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
)

// orderEvent is an ORDER_TRADE_UPDATE. Each order makes several, so it is a struct: a map costs more to fill and to encode.
type orderEvent struct {
	Kind  string      `json:"e"`
	Sent  int64       `json:"E"`
	Time  int64       `json:"T"`
	Order orderUpdate `json:"o"`
}

type orderUpdate struct {
	Symbol       string `json:"s"`
	Client       string `json:"c"`
	Side         string `json:"S"`
	Type         string `json:"o"`
	OriginalType string `json:"ot"`
	Force        string `json:"f"`
	Volume       int64  `json:"q,string"`
	Limit        string `json:"p"`
	What         string `json:"x"`
	Status       string `json:"X"`
	ID           uint64 `json:"i"`
	Filled       int64  `json:"z,string"`
	Time         int64  `json:"T"`
	PositionSide string `json:"ps"`
	ReduceOnly   bool   `json:"R"`
	Average      string `json:"ap,omitempty"` // empty if it is unknown, like Turnover
	Turnover     string `json:"Z,omitempty"`
	Stop         string `json:"sp"`
	Bids         string `json:"b"`
	Asks         string `json:"a"`
	WorkingType  string `json:"wt"`
	ClosesAll    bool   `json:"cp"`
	PriceProtect bool   `json:"pP"`
	Strategy     int    `json:"si"`
	StrategyStep int    `json:"ss"`
	SelfTrade    string `json:"V"`
	PriceMatch   string `json:"pm"`
	GoodTill     *int64 `json:"gtd,omitempty"`
	fillUpdate
}

// fillUpdate has zeros unless the update is a trade.
type fillUpdate struct {
	LastFilled int64  `json:"l,string"`
	Price      string `json:"L"`
	Worth      string `json:"Y"`
	Trade      uint64 `json:"t"`
	Maker      bool   `json:"m"`
	Fee        string `json:"n"`
	FeeAsset   string `json:"N"`
	Profit     string `json:"rp,omitempty"` // empty if it is unknown
}

// event returns the order's ORDER_TRADE_UPDATE. fill is nil unless the order has traded.
func (o *state) event(in *instrument, what string, fill *fillUpdate, open offered) *orderEvent {
	if fill == nil {
		fill = &fillUpdate{Price: "0", Worth: "0", Fee: "0", FeeAsset: in.Currency, Profit: "0"}
	}
	e := &orderEvent{Kind: "ORDER_TRADE_UPDATE", Sent: time.Now().UnixMilli(), Time: o.Last / 1e6, Order: orderUpdate{
		Symbol: o.In.Name, Client: o.clientID(), Side: kinds.Side(o.side()), Type: kinds.Type(o.kind(), o.side(), 0), OriginalType: kinds.Type(o.kind(), o.side(), o.trigger),
		Force: kinds.Force(o.kind(), o.force()), Volume: o.Volume, Limit: o.limit(), What: what, Status: o.status(), ID: o.ID, Filled: o.Traded(), Time: o.Last / 1e6,
		PositionSide: "BOTH", ReduceOnly: o.reduceOnly(), Stop: o.stop(),
		Bids: in.Money.FormatMoney(open.bids), Asks: in.Money.FormatMoney(open.asks), WorkingType: "CONTRACT_PRICE", ClosesAll: o.closesPosition(),
		SelfTrade: o.selfTradeMode(), PriceMatch: "NONE", GoodTill: o.goodTill(), fillUpdate: *fill,
	}}
	if o.priced() {
		e.Order.Average, e.Order.Turnover = o.average(), o.turnover(in)
	}
	return e
}

// conditionalEvent returns the order's ALGO_UPDATE.
func (o *state) conditionalEvent() object {
	body := object{
		"caid": o.clientID(), "aid": o.ID, "at": "CONDITIONAL", "o": kinds.Type(o.kind(), o.side(), o.trigger), "s": o.In.Name, "S": kinds.Side(o.side()), "ps": "BOTH",
		"f": kinds.Force(o.kind(), o.force()), "q": o.conditionalLots(), "X": o.phase(), "tp": o.stop(), "p": o.limit(), "wt": "CONTRACT_PRICE", "R": o.reduceOnly(),
		"ai": o.actualID(), "V": o.selfTradeMode(), "pm": "NONE", "cp": o.closesPosition(), "pP": false, "tt": o.triggerTime(),
	}
	o.writeGoodTill(body, "gtd")
	if o.failure != "" {
		body["rm"] = o.failure
	}
	if !o.waits() {
		body["aq"], body["act"] = decimalInt(o.Traded()), kinds.Type(o.kind(), o.side(), 0)
	}
	if !o.waits() && o.priced() {
		body["ap"] = o.average()
	}
	return object{"e": "ALGO_UPDATE", "E": time.Now().UnixMilli(), "T": o.Last / 1e6, "o": body}
}

// ended returns the instruments of a notice of which the account has nothing left, or that are delisted.
func ended(a *pb.AccountResponse, all *listed.Known, n notice) []string {
	held := heldBy(a)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.instruments)), func(name string) bool {
		in := all.Find(name)
		isPair := in != nil && in.Base != ""
		return name == record.AccountStream || isPair || held[name].Position != nil
	})
}

// accountEvent returns an ACCOUNT_UPDATE: an account's balances, and its positions in the instruments that have changed.
func (s *Server) accountEvent(a *pb.AccountResponse, all *listed.Known, n notice) object {
	changed := []object{}
	for _, p := range a.Positions {
		if in, h := all.Find(p.Instrument), (oneway.Held{Position: p}); n.instruments[p.Instrument] && in != nil {
			changed = append(changed, object{
				"s": p.Instrument, "pa": decimalInt(h.Net()), "ep": h.Entry(), "bep": breakEven(in, h), "cr": p.RealisedDecimal, "up": p.FloatingDecimal, "mt": "cross", "iw": "0", "ps": "BOTH",
			})
		}
	}
	for _, name := range ended(a, all, n) {
		changed = append(changed, object{"s": name, "pa": "0", "ep": "0", "bep": "0", "cr": "0", "up": "0", "mt": "cross", "iw": "0", "ps": "BOTH"})
	}
	var balances []object
	for _, w := range s.wallets(a) {
		balances = append(balances, object{"a": w["asset"], "wb": w["balance"], "cw": w["balance"], "bc": "0"})
	}
	if n.cash != nil {
		asset, amount := transfer(a, all, n.cash)
		if i := slices.IndexFunc(balances, func(b object) bool { return b["a"] == asset }); i >= 0 {
			balances[i]["bc"] = amount
		} else { // all of it was withdrawn
			balances = append(balances, object{"a": asset, "wb": "0", "cw": "0", "bc": amount})
		}
	}
	at := time.Now().UnixMilli()
	return object{"e": "ACCOUNT_UPDATE", "E": at, "T": at, "a": object{"m": n.reason, "B": balances, "P": changed}}
}
