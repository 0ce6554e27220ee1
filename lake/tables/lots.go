package tables

import (
	"cmp"
	"encoding/binary"
	"io"
	"math/big"
	"math/bits"
	"slices"
	"strings"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	stated "github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// Lot is what a user's engine has stated of an instrument. Each of Base, Quote and Size may be empty.
type Lot struct {
	Instrument, Base, Quote string
	Size                    string // a decimal
}

// Lots holds the base, quote and lot of each instrument. A listing may add any of them, but never changes one. So
// listings and statements may be learned in any order, and more than once. The zero value is ready, and safe for
// concurrent use.
type Lots struct {
	mu     sync.RWMutex
	all    map[record.Symbol]*listed
	late   map[record.Symbol]*listed // those with a statement after their second listing
	newest uint64                    // no late statement has a higher global sequence number
	pieces catalog.Reader
}

// listed is what is known of an instrument.
type listed struct {
	statement
	scale         Scale  // of its first listing
	first, second uint64 // the global sequence numbers of those listings; 0 while unknown
}

// statement is what one note says of an instrument's assets.
type statement struct {
	name, base, quote string
	size              [16]byte // of a lot, as a Price; zero for none
	at                uint64   // the note's global sequence number; 0 if it says nothing
}

// values counts how many of base, quote and lot it has.
func (s *statement) values() int {
	return int(flag(s.base != "") + flag(s.quote != "") + flag(s.size != zeroAmount))
}

// times returns the quantity of some lots. The writer's bounds keep it within 38 digits.
func (s *statement) times(volume int64) (quantity [16]byte, known bool) {
	high, low := bits.Mul64(binary.BigEndian.Uint64(s.size[8:]), uint64(volume))
	binary.BigEndian.PutUint64(quantity[:8], high+binary.BigEndian.Uint64(s.size[:8])*uint64(volume))
	binary.BigEndian.PutUint64(quantity[8:], low)
	return quantity, s.size != zeroAmount && volume >= 0
}

// Learn takes any record. The notes of the account stream must come in order.
func (l *Lots) Learn(r *record.Record) {
	if r.Type != record.TypeInstrumentListed && !r.IsNote() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Type == record.TypeInstrumentListed {
		l.addListing(r.Instrument, r.Seq, r.GlobalSeq, ScaleOf(r.InstrumentListed()))
		return
	}
	sym, terms, complete := l.pieces.Terms(r)
	if !complete {
		return
	}
	s := statement{name: terms.Name, base: terms.Base, quote: terms.Quote, at: r.GlobalSeq}
	if size, err := stated.Parse(terms.Lot); err == nil && size.Scale <= PriceDecimals {
		s.size = finalPrice(size.Units, int(size.Scale))
	}
	l.addStatement(sym, s)
}

func (l *Lots) learnAll(records []*record.Record) {
	for _, r := range records {
		l.Learn(r)
	}
}

// ReadTerms learns the listings in a file of TermsTable. With trustsDerived, it learns their statements too if they are
// finished. It returns the global sequence numbers of the others, whose statements are notes in the same transactions.
func (l *Lots) ReadTerms(r io.ReaderAt, size int64, trustsDerived bool) (unfinished []uint64, err error) {
	var names symbols
	var invalid error
	err = readColumns(r, size, func(t *finishedTerms) bool {
		sym, err := record.MakeSymbol(names.of(t.Instrument))
		if err != nil {
			invalid = err
			return false
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.addListing(sym, uint64(t.Seq), uint64(t.GlobalSeq), ScaleOf(&record.InstrumentListed{TickSize: uint32(t.TickUnits), Decimals: uint8(t.Decimals)}))
		if trustsDerived && t.FinishedThrough != 0 {
			l.addStatement(sym, statement{name: t.Instrument, base: t.Base, quote: t.Quote, size: t.Lot.bytes(), at: uint64(t.StatedGlobalSeq)})
		} else {
			unfinished = append(unfinished, uint64(t.GlobalSeq))
		}
		return true
	})
	return unfinished, cmp.Or(err, invalid)
}

// ReadStatements yields the notes of a file of OrderNames that state terms, in any order.
func ReadStatements(r io.ReaderAt, size int64, yield func(*record.Record)) error {
	sorted, err := Sorted(r, size)
	if err != nil {
		return err
	}
	var only Selection
	if sorted {
		only.Instrument = record.AccountStream
	}
	return OrderNames.ReadSelected(r, size, only, func(r *record.Record) error {
		if r.IsNote() && r.Note().Topic == record.TopicTerms {
			yield(r)
		}
		return nil
	})
}

// entry returns an instrument's entry, which may be new. The caller holds mu.
func (l *Lots) entry(sym record.Symbol) *listed {
	if l.all == nil {
		l.all, l.late = make(map[record.Symbol]*listed), make(map[record.Symbol]*listed)
	}
	if l.all[sym] == nil {
		l.all[sym] = new(listed)
	}
	return l.all[sym]
}

func (l *Lots) addListing(sym record.Symbol, seq, globalSeq uint64, scale Scale) {
	e := l.entry(sym)
	switch {
	case seq == 1:
		e.first, e.scale = globalSeq, scale
	case e.second == 0 || globalSeq < e.second:
		e.second = globalSeq
	}
	l.noteLate(sym, e)
}

// addStatement keeps the earliest of the statements that say the most.
func (l *Lots) addStatement(sym record.Symbol, s statement) {
	if s.values() == 0 {
		return
	}
	e := l.entry(sym)
	saysMore := s.values() > e.values()
	isEarlier := s.values() == e.values() && s.at < e.at
	if saysMore || isEarlier {
		e.statement = s
		l.noteLate(sym, e)
	}
}

func (l *Lots) noteLate(sym record.Symbol, e *listed) {
	if e.second == 0 || e.at < e.second {
		delete(l.late, sym)
		return
	}
	l.late[sym], l.newest = e, max(l.newest, e.at)
}

func (l *Lots) find(sym record.Symbol) listed {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return orZero(l.all[sym])
}

// Late returns the global sequence number of the newest statement that did not come with a first listing, or 0.
func (l *Lots) Late() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.newest
}

// OutdatesSome is Outdates for the instruments that mayHave accepts. It is asked about the name and about the symbol,
// which v0.4 may have stored in the name's place.
func (l *Lots) OutdatesSome(finishedThrough, last uint64, mayHave func(instrument string) bool) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.newest <= finishedThrough {
		return false
	}
	for sym, e := range l.late {
		isNewer := e.at > finishedThrough && e.first < last
		if !isNewer {
			continue
		}
		lacksName := sym.Derived() && e.name == sym.String()
		if lacksName || mayHave(e.name) || mayHave(sym.String()) {
			return true
		}
	}
	return false
}

// Instruments returns the texts in the column instrument of a file of any table.
func Instruments(r io.ReaderAt, size int64) (map[string]bool, error) {
	type named struct {
		Instrument string `parquet:"instrument"`
	}
	all, before := make(map[string]bool), ""
	err := readColumns(r, size, func(row *named) bool {
		if row.Instrument != before {
			before = strings.Clone(row.Instrument)
			all[before] = true
		}
		return true
	})
	return all, err
}

// All returns the instruments of which something was stated, sorted by name.
func (l *Lots) All() (all []Lot) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, e := range l.all {
		if e.values() > 0 {
			all = append(all, Lot{Instrument: e.name, Base: e.base, Quote: e.quote, Size: sizeText(e.size)})
		}
	}
	slices.SortFunc(all, func(a, b Lot) int { return cmp.Compare(a.Instrument, b.Instrument) })
	return all
}

func sizeText(size [16]byte) string {
	if size == zeroAmount {
		return ""
	}
	value := new(big.Rat).SetFrac(new(big.Int).SetBytes(size[:]), new(big.Int).SetUint64(powers[PriceDecimals]))
	return strings.TrimSuffix(strings.TrimRight(value.FloatString(PriceDecimals), "0"), ".")
}
