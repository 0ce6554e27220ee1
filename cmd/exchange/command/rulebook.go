package command

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
)

// rulebook follows the instrument file, so that two sites can compare theirs. It is safe for concurrent use.
type rulebook struct {
	mu              sync.Mutex
	file            listing.File
	set             *order.Set // the last one without a fault
	terms, calendar uint64     // its checksums; 0 before the first read

	changes error // the last result of compare, which holds until next
	next    time.Time
}

func (b *rulebook) open(path string, set order.Set) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.file, b.set = listing.File{Path: path, Money: set.Money()}, &set
}

func (b *rulebook) use(set *order.Set) {
	b.set, b.terms, b.calendar, b.next = set, 1, 1, time.Time{}
	for i := range set.Instruments { // in any order
		t := &set.Instruments[i]
		b.terms += checksum("%v", *t)
		if c := set.Calendars[t.Symbol]; c != nil {
			b.calendar += checksum("%s %s", t.Symbol, c.Outline())
		}
	}
}

func checksum(format string, args ...any) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, format, args...)
	return h.Sum64()
}

// read returns the checksums of the file's terms and calendars, and its fault.
func (b *rulebook) read() (terms, calendar uint64, fault error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if set, changed, _ := b.file.Next(); changed { // Fault has the error
		b.use(&set)
	} else if b.terms == 0 {
		b.use(b.set)
	}
	return b.terms, b.calendar, b.file.Fault()
}

// compareDivisor bounds the share of the time that compare takes, which holds up the replica's queries.
const compareDivisor = 50

// compare says what a takeover would do to the listed instruments, or returns nil if it would keep them as they are.
func (b *rulebook) compare(listed listing.List) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	began := time.Now()
	if began.Before(b.next) {
		return b.changes
	}
	c, keeps := listing.Difference(listed, b.set.Instruments, b.file.Path != "")
	if b.changes = nil; keeps == nil && len(c.List)+len(c.Delist) > 0 {
		b.changes = fmt.Errorf("would %s", describeChanges(&c, listed))
	}
	b.next = began.Add(compareDivisor * time.Since(began))
	return b.changes
}

// changedKeys returns the keys of the instrument file in which two terms differ.
func changedKeys(have, want *order.Instrument) (keys []string) {
	for key, differs := range map[string]bool{
		"long_margin":      have.LongMargin != want.LongMargin,
		"short_margin":     have.ShortMargin != want.ShortMargin,
		"fees":             have.FeeOpen != want.FeeOpen || have.FeeClose != want.FeeClose || have.FeeCloseToday != want.FeeCloseToday,
		"price_limit":      have.PriceLimit != want.PriceLimit,
		"max_order_volume": have.MaxOrderVolume != want.MaxOrderVolume,
		"position_limit":   have.PositionLimit != want.PositionLimit,
	} {
		if differs {
			keys = append(keys, key)
		}
	}
	if slices.Sort(keys); len(keys) == 0 {
		return []string{"the terms"}
	}
	return keys
}

func describeChanges(c *listing.Changes, listed listing.List) string {
	const shown = 5
	views := listed.Instruments()
	var parts []string
	for i := range c.List[:min(len(c.List), shown)] {
		want := &c.List[i]
		if at := slices.IndexFunc(views, func(v core.InstrumentView) bool { return v.Terms.Symbol == want.Symbol }); at >= 0 {
			parts = append(parts, fmt.Sprintf("change %s of %s", strings.Join(changedKeys(&views[at].Terms, want), " and "), want.Name()))
		} else {
			parts = append(parts, "list "+want.Name())
		}
	}
	for _, sym := range c.Delist[:min(len(c.Delist), shown)] {
		parts = append(parts, "delist "+sym.String())
	}
	if more := len(c.List) + len(c.Delist) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("make %d more changes", more))
	}
	return strings.Join(parts, ", ")
}
