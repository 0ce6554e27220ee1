package tables

// To add a column, give the row's struct an optional field, and write its id down here. Each release begins with the
// next hundred, because another engine that adds a column takes the id after the table's last one.
// Exporters add it to existing tables, and it is null in the files that lack it. If a derived column has values for
// earlier records too, tag it refill:"yes": files without it then count as unfinished.

// headIDs are the field ids of the columns of Head.
var headIDs = map[string]int{"global_seq": GlobalSeqField, "instrument": 2, "seq": 3, "time": TimeField, "time_ns": 5, "transaction_end": 6}

// fieldIDs has the other columns' field ids, by table. Stored files name their columns by them, so an id never changes,
// and is never used again.
var fieldIDs = map[string]map[string]int{
	"settlements": {
		"day": 7, "price": 8, "price_ticks": 9, "previous_ticks": 10, "upper_limit_ticks": 11, "lower_limit_ticks": 12, "final": 13,
		"final_price_units": 14, "final_price_decimals": 15,
		"data": 16, "finished_through": 17, "fields": 101,
	},
	"trading_states": {
		"halted": 7, "delisted": 8, "last_trading_day": 9, "limit_rounding": 10, "margin_group": 11, "last_day_limit": 12,
		"base": 13, "base_decimals": 14, "base_lot_units": 15, "quote": 16, "quote_decimals": 17, "phase": 18, "next_phase": 19,
		"phase_ends": 20, "cost_by_lot": 21, "floating": 22, "data": 101, "fields": 102, "marks": 201,
	},
	"participant_states": {
		"account": 7, "participant": 8, "own": 9, "operator": 10, "requests": 11, "order_lots": 12, "order_value": 13, "margin": 14,
	},
	"voids": {
		"type": 7, "body": 8,
	},
	"cash_movements": {
		"event": 7, "account": 8, "amount": 9, "balance": 10, "reference": 11, "volume": 12, "asset": 13, "asset_balance_units": 14,
		"currency": 15, "currency_decimals": 16, "participant": 17, "data": 101, "fields": 102, "account_text": 201,
	},
	"adjustments": {
		"account": 7, "amount": 8, "balance": 9, "reference": 10, "volume": 11, "asset": 12, "asset_balance_units": 13,
		"counterparty": 14, "trade_id": 15,
	},
	"asset_entries": {
		"event": 7, "account": 8, "asset": 9, "amount": 10, "locked": 11, "reference": 12, "event_global_seq": 13,
		"amount_units": 14, "amount_decimals": 15, "locked_units": 16, "locked_decimals": 17,
		"account_text": 18, "reference_text": 19, "data": 20, "reason": 21, "for_instrument": 22, "finished_through": 23, "fields": 101,
	},
	"price_units": {
		"unit": 7, "size": 8, "decimals": 9,
	},
	"packed_texts": {
		"event_global_seq": 7, "packed": 8, "tagged": 101,
	},
	"bust_bases": {
		"trade_seq": 7, "last_price_ticks": 8, "maker_today": 9, "maker_today_cost": 10, "maker_history": 11,
		"maker_history_cost": 12, "taker_today": 13, "taker_today_cost": 14, "taker_history": 15, "taker_history_cost": 16,
	},
	"busts": {
		"trade_id": 7, "price": 8, "price_ticks": 9, "volume": 10, "taker_side": 11, "maker_order_id": 12, "taker_order_id": 13,
		"maker_account": 14, "taker_account": 15, "maker_position_effect": 16, "taker_position_effect": 17, "maker_fee": 18,
		"taker_fee": 19,
		"base":      20, "quote": 21, "quantity": 22, "maker_fee_asset": 23, "maker_fee_amount": 24, "taker_fee_asset": 25,
		"taker_fee_amount": 26, "trade_text": 27, "maker_order_text": 28, "taker_order_text": 29, "maker_account_text": 30,
		"taker_account_text": 31, "data": 32, "finished_through": 33, "stated_quantity": 101, "stated_lot": 102, "fields": 103, "marks": 201,
		"one_form": 202, "unit_size": 203, "unit_decimals": 204, "maker_fee_scale": 205, "taker_fee_scale": 206, "last_global_seq": 207, "long_texts": 208,
	},
	"trades": {
		"trade_id": 7, "price": 8, "price_ticks": 9, "volume": 10, "taker_side": 11, "maker_order_id": 12, "taker_order_id": 13,
		"maker_account": 14, "taker_account": 15, "maker_position_effect": 16, "taker_position_effect": 17, "maker_fee": 18,
		"taker_fee": 19,
		"base":      20, "quote": 21, "quantity": 22, "maker_fee_asset": 23, "maker_fee_amount": 24, "taker_fee_asset": 25,
		"taker_fee_amount": 26, "trade_text": 27, "maker_order_text": 28, "taker_order_text": 29, "maker_account_text": 30,
		"taker_account_text": 31, "data": 32, "finished_through": 33, "stated_quantity": 101, "stated_lot": 102, "fields": 103, "marks": 201,
		"one_form": 202, "unit_size": 203, "unit_decimals": 204, "maker_fee_scale": 205, "taker_fee_scale": 206, "last_global_seq": 207, "long_texts": 208,
	},
	"account_updates": {
		"account": 7, "balance": 8, "frozen": 9, "margin": 10, "long_today": 11, "long_history": 12, "short_today": 13,
		"short_history": 14, "realised": 15, "fees": 16,
		"account_text": 17, "data": 18, "finished_through": 19, "fields": 101, "marks": 201,
	},
	"order_names": {
		"order_id": 7, "client_order_id": 8, "account": 9, "client_order_text": 10,
	},
	"order_events": {
		"event": 7, "order_id": 8, "client_order_id": 9, "account": 10, "side": 11, "position_effect": 12, "price": 13,
		"price_ticks": 14, "volume": 15, "kind": 16, "time_in_force": 17, "reason": 18, "old_price_ticks": 19, "old_volume": 20,
		"kept_priority": 21, "frozen_margin": 22, "frozen_fee": 23, "trigger": 24, "trigger_price": 25, "trigger_price_ticks": 26,
		"cancel_own": 27, "valid_until": 28, "display": 29,
		"base": 30, "quote": 31, "quantity": 32, "old_price": 33, "order_text": 34, "client_order_text": 35, "account_text": 36,
		"data": 37, "finished_through": 38,
		"stated_in": 101, "lacks_price": 102, "stated_quantity": 103, "stated_display": 104, "stated_old_price": 105, "stated_old_quantity": 106,
		"stated_lot": 107, "fields": 108, "states_zero": 109,
		"one_form": 201, "unit_size": 202, "unit_decimals": 203, "last_global_seq": 204, "long_texts": 205,
	},
	"terms": {
		"tick_size": 7, "tick_units": 8, "decimals": 9, "tick_value_units": 10, "closing": 11, "fee_open_ppb": 12,
		"fee_close_ppb": 13, "fee_close_today_ppb": 14, "fee_open_lot": 15, "fee_close_lot": 16, "fee_close_today_lot": 17,
		"long_margin": 18, "short_margin": 19, "margin_per_lot": 20, "price_limit": 21, "limit_in_ticks": 22, "below_zero": 23,
		"spot": 24, "pooled_limit": 25, "maker_taker": 26, "upper_limit": 27, "lower_limit": 28, "upper_limit_ticks": 29,
		"lower_limit_ticks": 30, "max_order_volume": 31, "position_limit": 32,
		"base": 33, "quote": 34, "lot": 35, "stated_global_seq": 36, "finished_through": 37, "fields": 101,
	},
	"other_events": {
		"kind": 7, "order_id": 8, "account": 9, "for_instrument": 10, "order_text": 11, "account_text": 12, "data": 13, "fields": 14,
	},
	"rejected_requests": {
		"request": 7, "cause": 8, "order_id": 9, "client_order_id": 10, "account": 11, "side": 12, "position_effect": 13, "kind": 14,
		"time_in_force": 15, "price": 16, "volume": 17, "quantity": 18, "trigger": 19, "trigger_price": 20, "stated_in": 21, "stated_lot": 22,
		"client_order_text": 23, "for_instrument": 24, "order_text": 25, "account_text": 26, "data": 27, "fields": 28,
	},
}

// FieldID returns the id of one of the table's columns, which may be a derived one.
func (t *Table) FieldID(column string) int { return fieldID(t.Name, column) }

func fieldID(table, column string) int {
	if id, isHead := headIDs[column]; isHead {
		return id
	}
	return fieldIDs[table][column] // a test finds a column without one
}
