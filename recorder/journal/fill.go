package journal

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// openStreams is connect for records that come from the outbox. known has seqs that streams have reached durably.
func (c *Config) openStreams(to *streams, known map[record.Symbol]uint64) (*delivery, error) {
	last, err := to.openAll(slices.Collect(maps.Keys(known)))
	if err != nil {
		return nil, err
	}
	d := c.newDelivery(to.shard, last)
	d.direct, d.known, d.close = to, known, to.close
	return d, nil
}

// resume compares the shard with the outbox, and chooses where to read. A shard that has reached the known seqs has all
// its records up to knownThrough. It may have records up to ahead that the outbox lacks.
func (d *delivery) resume(o Kept, knownThrough, ahead uint64) error {
	d.kept, d.ahead = o, ahead
	if err := d.compare(d.last, o, ahead); err != nil {
		return err
	}
	first, err := d.checkKept(o, d.known)
	if first > 0 {
		knownThrough = 0
		d.log().Warn("the shard lacks records that were durable: they are delivered again", "shard", d.shard, "from", first)
		if o, can := o.(interface{ Retain(after uint64) error }); can { // the shard may be away again before it has them
			err = o.Retain(first - 1)
		}
	}
	d.read = max(o.Oldest(), min(knownThrough, o.Published()))
	return err
}

// checkKept is CheckKept for the known seqs that the shard has not reached.
func (d *delivery) checkKept(o Kept, known map[record.Symbol]uint64) (first uint64, err error) {
	lacks := make(map[record.Symbol]Gap)
	for sym, seq := range known {
		if has := max(d.held[sym].Seq, d.acked[sym]); has < seq && d.owner(sym, false) == d.shard {
			lacks[sym] = Gap{has + 1, seq}
		}
	}
	return CheckKept(o, d.shard, lacks)
}

// compare returns ErrDiverged if a stream ends with another record than the outbox has, or after its end.
func (d *delivery) compare(last []record.Record, o Kept, ahead uint64) error {
	for i := range last {
		if published := o.Published(); last[i].GlobalSeq > max(published, ahead) {
			return d.isAhead(&last[i], published)
		}
		if own, has := o.At(last[i].GlobalSeq); has && *own != last[i] {
			return Differ(d.shard, &last[i], own)
		}
	}
	return nil
}

// openLate returns the last record of r's stream, which the map may not have named when the attempt began.
func (d *delivery) openLate(r *record.Record) (record.Record, error) {
	last, err := d.direct.add(r.Instrument)
	if len(last) > 0 {
		return last[0], d.compare(last, d.kept, d.ahead)
	}
	held := d.held[r.Instrument]
	if err == nil && held.Seq == 0 {
		err = checkListed(r)
	}
	return held, err
}

func (d *delivery) isAhead(r *record.Record, published uint64) error {
	return fmt.Errorf("%w: shard %s holds %s seq %d with global_seq %d, but the outbox has published only %d: "+AnotherHasWritten,
		ErrDiverged, d.shard, r.Instrument, r.Seq, r.GlobalSeq, published)
}

// Differ returns an ErrDiverged that lists the fields in which a shard's record differs from the outbox's.
func Differ(shard string, stored, own *record.Record) error {
	return fmt.Errorf("%w: record %d in shard %s is not what the outbox has in its place: %s: "+
		"they belong to different histories; "+AdviceMoveOutbox+", or "+AdviceOwnShards,
		ErrDiverged, stored.GlobalSeq, shard, strings.Join(stored.Diff(own), ", "))
}

// fill delivers the outbox's records up to a position. It stores the records before one that is damaged or has no shard.
func (d *delivery) fill(o Kept, through uint64) (err error) {
	for err == nil && d.read < through {
		if r, has := o.At(d.read + 1); has {
			err = d.add(r)
		} else if err = o.Err(); err != nil {
			err = fmt.Errorf("%w: %w", ErrOutbox, err)
		} else {
			d.read++
		}
	}
	if err == nil || d.read > d.stored && (errors.Is(err, ErrOutbox) || errors.Is(err, ErrUnowned)) {
		return cmp.Or(d.flush(), err)
	}
	return err
}

// checkListed returns an error if r begins an instrument's stream and is no listing. Nobody could tell its prices.
func checkListed(r *record.Record) error {
	if r.Seq != 1 || r.Type == record.TypeInstrumentListed || r.Instrument == accountStream {
		return nil
	}
	return fmt.Errorf("%w: record %d: the stream of %s begins with %s instead of %s, and could not be exported: list the instrument first",
		ErrOutbox, r.GlobalSeq, r.Instrument, r.Type, record.TypeInstrumentListed)
}

// Gap is a range of a stream's seqs.
type Gap struct{ First, Last uint64 }

// CheckKept returns ErrMissing unless the outbox has what a shard lacks. Otherwise it returns the position of the first
// such record, or 0. It changes lacks.
func CheckKept(o Kept, shard string, lacks map[record.Symbol]Gap) (first uint64, err error) {
	lost := make(map[record.Symbol]Gap)
	for g, end := o.Oldest()+1, o.Published(); g <= end && len(lacks) > 0; g++ {
		r, has := o.At(g)
		if !has {
			continue
		}
		if gap, wanted := lacks[r.Instrument]; wanted && r.Seq >= gap.First {
			if first = cmp.Or(first, g); r.Seq > gap.First {
				lost[r.Instrument] = Gap{gap.First, r.Seq - 1}
			}
			delete(lacks, r.Instrument)
		}
	}
	if maps.Copy(lost, lacks); len(lost) == 0 {
		return first, nil
	}
	if err := o.Err(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	return 0, notKept(shard, lost)
}

// gapsNamed is how many streams an error names.
const gapsNamed = 5

func notKept(shard string, gaps map[record.Symbol]Gap) error {
	size := func(sym record.Symbol) uint64 { return gaps[sym].Last - gaps[sym].First + 1 }
	var total uint64
	var names []string
	for i, sym := range slices.SortedFunc(maps.Keys(gaps), func(a, b record.Symbol) int { return cmp.Or(cmp.Compare(size(b), size(a)), a.Compare(b)) }) {
		if total += size(sym); i < gapsNamed {
			names = append(names, fmt.Sprintf("%s seq %d to %d", sym, gaps[sym].First, gaps[sym].Last))
		}
	}
	if more := len(gaps) - gapsNamed; more > 0 {
		names = append(names, fmt.Sprintf("and of %d more streams", more))
	}
	return fmt.Errorf("%w: shard %s has lost %d records that the outbox no longer has: %s: restore the shard's data, "+
		"from its volume or with \"countinghouse restore --shard %[2]s\"; "+
		"only if no volume or lake has them, give up what followed: "+AdviceStartEmpty, ErrMissing, shard, total, strings.Join(names, ", "))
}
