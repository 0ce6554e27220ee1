package firstrelease

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/snapshot"
	"github.com/countinghouse/countinghouse/record"
)

// Hash returns the hash that the first release noted in its state file for s. listings has the latest listing of each
// instrument. The text that is hashed must never change.
func Hash(s *snapshot.Snapshot, listings map[record.Symbol]Listing) string {
	lines := []string{fmt.Sprintf("exchange global=%d last_order=%d last_trade=%d day=%d account_seq=%d",
		s.GlobalSeq, s.LastOrderID, s.LastTradeID, s.Day, s.AccountSeq)}
	markets := slices.SortedFunc(slices.Values(s.Markets), func(a, b snapshot.Market) int {
		return strings.Compare(a.Terms.Symbol.String(), b.Terms.Symbol.String())
	})
	for i := range markets {
		lines = append(lines, marketLine(&markets[i], listings[markets[i].Terms.Symbol]))
	}
	lines = appendAccounts(lines, s.Accounts, markets)
	for i := range markets {
		lines = appendOrders(lines, markets[i].Terms.Symbol, markets[i].Bids)
		lines = appendOrders(lines, markets[i].Terms.Symbol, markets[i].Asks)
	}
	return snapshot.State{Lines: lines}.Hash()
}

func marketLine(m *snapshot.Market, l Listing) string {
	t, mode := &m.Terms, "turnover"
	if l.Closing == byLot {
		mode = "lot"
	}
	return fmt.Sprintf("instrument %s seq=%d halted=%t last=%d settlement=%d limits=%d…%d width_bp=%d tick=%de-%d tick_value=%d margin_ppm=%d/%d fees=%s:%d/%d/%d max_order=%d position_limit=%d",
		t.Symbol, m.Seq, m.Halted, m.Last, m.Settlement, t.LowerLimit, t.UpperLimit, t.PriceLimit, t.TickSize, t.Decimals, t.TickValue,
		t.LongMargin, t.ShortMargin, mode, uint64(l.FeeOpen), uint64(l.FeeClose), uint64(l.FeeCloseToday), t.MaxOrderVolume, t.PositionLimit)
}

func appendAccounts(lines []string, accounts []account.Account, markets []snapshot.Market) []string {
	byID := make([]int, len(accounts))
	for i := range byID {
		byID[i] = i
	}
	slices.SortFunc(byID, func(a, b int) int { return cmp.Compare(accounts[a].ID, accounts[b].ID) })
	positions := make([][]string, len(accounts))
	for n := range markets {
		t := &markets[n].Terms
		for i, p := range markets[n].AllPositions() {
			if !p.Unused() {
				positions[i] = append(positions[i], fmt.Sprintf("position %d %s long=%s short=%s realised=%d fees=%d resting=%d/%d", accounts[i].ID, t.Symbol,
					holdingText(&p.Long, t.TickValue), holdingText(&p.Short, t.TickValue), p.Realised, p.Fees, p.Bids.Orders, p.Asks.Orders))
			}
		}
	}
	for _, i := range byID {
		a := &accounts[i]
		lines = append(lines, fmt.Sprintf("account %d balance=%d frozen=%d+%d margin=%d available=%d",
			a.ID, a.Balance, a.FrozenMargin, a.FrozenFee, a.Margin, a.Available()))
		lines = append(lines, positions[i]...)
	}
	return lines
}

// holdingText gives costs in ticks.
func holdingText(h *account.Holding, tickValue int64) string {
	return fmt.Sprintf("[today=%d@%d/%d history=%d@%d/%d margin=%d opening=%d]",
		h.Today.Volume, h.Today.Cost/tickValue, h.Today.Frozen, h.History.Volume, h.History.Cost/tickValue, h.History.Frozen, h.Margin, h.Opening)
}

func appendOrders(lines []string, instrument record.Symbol, orders []order.Order) []string {
	for i := range orders {
		o := &orders[i]
		lines = append(lines, fmt.Sprintf("order %s %s %d id=%d client=%d account=%d %s %s %s price=%d volume=%d remaining=%d frozen=%d+%d",
			instrument, o.Side, i, o.ID, o.ClientOrderID, o.Account, o.Offset, o.Kind, o.TimeInForce, o.Price, o.Volume, o.Remaining, o.FrozenMargin, o.FrozenFee))
	}
	return lines
}
