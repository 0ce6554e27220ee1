//go:build linux

package writer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// digestOf returns record.Delisting.Terms.
func digestOf(name, base, quote string, lot Decimal) (digest [8]byte) {
	b := make([]byte, 0, 4*record.NameBytesMax)
	for _, text := range [...]string{name, base, quote} {
		b = append(append(b, text...), 0)
	}
	units, scale := shortest(lot.Units, lot.Scale)
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(append(b, scale), uint64(units)))
	hex.Encode(digest[:], sum[:len(digest)/2])
	return digest
}

// findFormer looks for a delisted instrument by its name.
func (e *Encoder) findFormer(name string) (symbol record.Symbol, former engine.Former, is bool) {
	if name == "" || len(name) > record.NameBytesMax {
		return symbol, former, false
	}
	symbol, _ = record.PublishedSymbol(strings.Clone(name)) // no instrument has the symbol of an invalid name
	former, is = e.formers.Find(symbol)
	return symbol, former, is
}

func (e *Encoder) isDelisted(name string) bool {
	if name != e.lastFormer { // an expiry adjusts many accounts
		if _, _, is := e.findFormer(name); !is {
			return false
		}
		e.lastFormer = strings.Clone(name)
	}
	return name != ""
}

// formerStream returns the stream of a delisted instrument with the terms that are left, or nil.
func (e *Encoder) formerStream(name string) *stream {
	symbol, f, is := e.findFormer(name)
	if !is {
		return nil
	}
	s := &stream{symbol: symbol, seq: f.Seq, terms: firstTerms(strings.Clone(name), Decimal{Units: int64(f.TickSize), Scale: f.Decimals})}
	s.unit = Decimal{Units: int64(f.UnitSize), Scale: f.UnitDecimals}
	s.tick, s.finer = s.unit, s.unit != s.first
	s.stated.Name = s.name // a new listing states its terms, because the catalog may still have the old ones
	return s
}

// recall is formerStream for the entries of a repeated transaction.
func (e *Encoder) recall(name string) *stream {
	if s := e.recalled[name]; s != nil {
		return s
	}
	s := e.formerStream(name)
	if s == nil {
		return nil
	}
	if e.recalled == nil {
		e.recalled = make(map[string]*stream)
	}
	e.recalled[s.name] = s
	return s
}

// retire forgets an instrument whose delisting is being committed. The caller holds mu.
func (w *Writer) retire(s *stream, d *record.Delisting) {
	w.formers.Add(s.symbol, engine.FormerOf(d))
	delete(w.streams, s.name)
	delete(w.longNames, s.symbol)
	s.stated = catalog.Terms{} // restate drops it from the catalog
}

// checkReturn refuses a listing that would change what a delisted instrument was. Like any listing, it may add terms.
func (w *Writer) checkReturn(c *change) error {
	former, is := w.formers.Find(c.symbol)
	if !is {
		return nil
	}
	if former.UnitSize != 0 && !isStated(c.given) {
		return fmt.Errorf("%w: instrument %s is delisted, and had a tick: give one", ErrInvalid, c.name)
	}
	for _, base := range []string{c.to.base, ""} {
		for _, quote := range []string{c.to.quote, ""} {
			for _, lot := range []Decimal{c.to.lot, {}} {
				if digestOf(c.name, base, quote, lot) == former.Terms {
					return nil
				}
			}
		}
	}
	return fmt.Errorf("instrument %s %w: it is delisted: give the base, quote and lot that it had, which the view instruments shows in SQL, or choose another name", c.name, ErrConflict)
}

// reclaim puts delisted instruments back on the list of a shard, which may have released them.
func (w *Writer) reclaim(ctx context.Context, shard string, symbols []string) error {
	c := w.recorder.Client()
	holdings, err := c.Holdings(ctx, shard)
	if err != nil {
		return err
	}
	held := slices.Sorted(slices.Values(holdings.GetHeld()))
	for _, symbol := range symbols {
		if _, has := slices.BinarySearch(held, symbol); !has {
			return fmt.Errorf("instrument %s was listed before, and its stream is not in shard %s: give it to the shard that had it: %w", symbol, shard, rpcerr.ErrInvalid)
		}
	}
	return c.Claim(ctx, shard, symbols)
}
