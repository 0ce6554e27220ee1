package importer

// An engine continues a market only under the same name. So the venue's own history is refused if the engine seems to have
// one of its markets under another.

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/countinghouse/countinghouse/record/imports"
)

// openersQuery gives the first hundred trades of each of an engine's markets, with the first columns of tradesQuery, and its listings.
const openersQuery = `SELECT 0, 'trade', instrument, epoch_ns(time), price::VARCHAR, quantity::VARCHAR, taker_side, trade_id::VARCHAR FROM trades
  WHERE %[1]s AND global_seq IN (SELECT unnest(min(global_seq, 100)) FROM trades WHERE %[1]s GROUP BY instrument)
UNION ALL SELECT 0, 'listing', instrument, 0, '', '', '', '' FROM instruments WHERE %[1]s`

// otherMarkets is what a market of the files is compared with if no engine has its name.
type otherMarkets struct {
	bySpelling map[string]string   // the engines' names
	openers    map[uint64][]opener // by repeatDigest, in the markets that the files do not name
}

type opener struct {
	instrument string
	time       int64
}

// spellingOf is the same for BTC-USD, BTC/USD and btcusd.
func spellingOf(name string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsLetter(c) || unicode.IsDigit(c) {
			return unicode.ToLower(c)
		}
		return -1
	}, name)
}

// mayBeRenamed reports whether a market is to be the venue's own, though no engine has its name.
func (j *job) mayBeRenamed(m *market) bool {
	return j.ownVenue && !j.merge && m.rows > 0 && m.live.cluster == ""
}

func (j *job) readOtherMarkets(ctx context.Context) error {
	j.others = otherMarkets{make(map[string]string), make(map[uint64][]opener)}
	query := func(within string) string { return fmt.Sprintf(openersQuery, within) }
	return j.askEngines(ctx, query, func(_ string, cells []string) error {
		name := strings.Clone(cells[2])
		if cells[1] == "listing" {
			j.others.bySpelling[spellingOf(name)] = name
			return nil
		}
		if j.named[name] != nil {
			return nil
		}
		if j.liveRows >= engineTradesMax {
			return fmt.Errorf("its markets begin with over %d trades, so check their names yourself, and give --merge", engineTradesMax)
		}
		j.liveRows++
		r, err := j.storedRow(new(market), cells)
		digest := repeatDigest(r.Trade)
		j.others.openers[digest] = append(j.others.openers[digest], opener{name, r.Time})
		return err
	})
}

// checkName takes each new trade after market.count.
func (j *job) checkName(m *market, r row) error {
	const advice = "Export the trades under the engine's name. If these are two markets, give --merge"
	if !j.mayBeRenamed(m) || len(j.others.bySpelling) == 0 {
		return nil
	}
	if isFirst := m.added == 1; isFirst {
		if theirs := j.others.bySpelling[spellingOf(m.name)]; theirs != "" {
			return fmt.Errorf("your engine has %s, and would not continue %s. %s", theirs, m.name, advice)
		}
	}
	for _, o := range j.others.openers[repeatDigest(r.Trade)] {
		if time.Duration(r.Time-o.time).Abs() < imports.ClockSlack {
			return fmt.Errorf("your engine has this trade of %s in its market %s, so it would count twice. %s", m.name, o.instrument, advice)
		}
	}
	return nil
}
