package tables

import "github.com/countinghouse/countinghouse/record"

// bust is a row of the table busts. It repeats the trade that it undoes, so its fees are refunds.
type bust struct{ trade }

func (b *bust) recordType() (record.Type, error) { return b.bustType() }

// bustBasis is a row of the table bust_bases: the lots that the next record, a bust, gives back, and their cost.
type bustBasis struct {
	Head
	TradeSeq         int64 `parquet:"trade_seq"`
	LastPriceTicks   int64 `parquet:"last_price_ticks"`
	MakerToday       int64 `parquet:"maker_today"`
	MakerTodayCost   int64 `parquet:"maker_today_cost" money:"yes"`
	MakerHistory     int64 `parquet:"maker_history"`
	MakerHistoryCost int64 `parquet:"maker_history_cost" money:"yes"`
	TakerToday       int64 `parquet:"taker_today"`
	TakerTodayCost   int64 `parquet:"taker_today_cost" money:"yes"`
	TakerHistory     int64 `parquet:"taker_history"`
	TakerHistoryCost int64 `parquet:"taker_history_cost" money:"yes"`
}

func (s *bustBasis) set(r *record.Record, _ Scale) {
	b := r.BustBasis()
	s.TradeSeq, s.LastPriceTicks = int64(b.TradeSeq), b.LastPrice
	s.MakerToday, s.MakerTodayCost, s.MakerHistory, s.MakerHistoryCost = b.Maker.Today, b.Maker.TodayCost, b.Maker.History, b.Maker.HistoryCost
	s.TakerToday, s.TakerTodayCost, s.TakerHistory, s.TakerHistoryCost = b.Taker.Today, b.Taker.TodayCost, b.Taker.History, b.Taker.HistoryCost
}

func (s *bustBasis) recordType() (record.Type, error) { return record.TypeBustBasis, nil }

func (s *bustBasis) restore(r *record.Record) error {
	b := r.BustBasis()
	b.TradeSeq, b.LastPrice = uint64(s.TradeSeq), s.LastPriceTicks
	b.Maker = record.Reopened{Today: s.MakerToday, TodayCost: s.MakerTodayCost, History: s.MakerHistory, HistoryCost: s.MakerHistoryCost}
	b.Taker = record.Reopened{Today: s.TakerToday, TodayCost: s.TakerTodayCost, History: s.TakerHistory, HistoryCost: s.TakerHistoryCost}
	return nil
}

// adjustment is a row of the table adjustments. Unlike in cashMovement, amount and volume have a sign.
type adjustment struct {
	Head
	Account      int64  `parquet:"account"`
	Amount       int64  `parquet:"amount" money:"yes"`
	Balance      int64  `parquet:"balance" money:"yes"`
	Reference    int64  `parquet:"reference"`
	Volume       int64  `parquet:"volume"` // minor units of asset; 0 for money
	Asset        string `parquet:"asset,dict,optional"`
	AssetBalance int64  `parquet:"asset_balance_units"`
	Counterparty int64  `parquet:"counterparty"` // 0 for the venue
	TradeID      int64  `parquet:"trade_id"`     // 0 for none
}

func (a *adjustment) set(r *record.Record, _ Scale) {
	b := r.CashAdjusted()
	a.Account, a.Amount, a.Balance, a.Reference = int64(b.Account), b.Amount, b.Balance, int64(b.Reference)
	a.Volume, a.Asset, a.AssetBalance = b.Volume, b.Asset.String(), b.AssetBalance
	a.Counterparty, a.TradeID = int64(b.Counterparty), int64(b.TradeID)
}

func (a *adjustment) recordType() (record.Type, error) { return record.TypeCashAdjusted, nil }

func (a *adjustment) restore(r *record.Record) error {
	b := r.CashAdjusted()
	b.Account, b.Amount, b.Balance, b.Reference = uint64(a.Account), a.Amount, a.Balance, uint64(a.Reference)
	b.Volume, b.AssetBalance = a.Volume, a.AssetBalance
	b.Counterparty, b.TradeID = uint64(a.Counterparty), uint64(a.TradeID)
	return named(&b.Asset, a.Asset)
}
