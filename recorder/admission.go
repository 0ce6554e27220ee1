package recorder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// AskTimeout bounds one question to a shard.
const AskTimeout = 5 * time.Second

// namedMax is how many instruments a question to a shard names. For more, it asks about all.
const namedMax = 1024

// ErrUnowned means that an instrument has no shard yet.
var ErrUnowned = errors.New("no shard takes its records: add it to one")

// readiness is a shard's answer to whether it takes the records of new instruments.
type readiness struct {
	owned map[string]uint64 // the last seq of each
	err   error
}

// Admission asks each shard once whether it is ready for new instruments.
type Admission struct {
	r           *Recorder
	instruments []record.Symbol
	asked       map[string]readiness
}

// Refusals returns the errors of the shards that have been asked, by their names.
func (a Admission) Refusals() map[string]error {
	all := make(map[string]error)
	for shard, ready := range a.asked {
		if ready.err != nil {
			all[shard] = ready.err
		}
	}
	return all
}

// Taken returns an error if no shard is ready for the records of one of the claimed instruments. Listing it too soon would
// hold up the delivery of all other instruments to their shards. wasListed, if set, reports whether a name was delisted.
func (a Admission) Taken(instrument record.Symbol, wasListed func(record.Symbol) bool) error {
	shard := a.r.client.ShardOf(instrument.String())
	if shard == nil {
		return ErrUnowned
	}
	ready, known := a.asked[shard.Name]
	if !known {
		ready.owned, ready.err = a.r.ownedBy(shard, a.instruments)
		a.asked[shard.Name] = ready
	}
	err := ready.err
	lastSeq, owned := ready.owned[instrument.String()]
	if err == nil && !owned {
		err = errors.New("it does not know the instrument yet")
	}
	if err == nil && lastSeq == 0 && wasListed != nil && wasListed(instrument) {
		err = errors.New("the name was listed before, and its stream is not there: give it to the shard that had it")
	}
	if err != nil {
		return fmt.Errorf("%w: shard %s: %w", ErrUnowned, shard.Name, err)
	}
	return nil
}

// Claim puts new instruments on the lists of the shards whose patterns match them.
func (r *Recorder) Claim(instruments []record.Symbol, wait time.Duration) Admission {
	return r.claim(instruments, wait, 0)
}

// claim takes a level that all members are known to follow, or 0.
func (r *Recorder) claim(instruments []record.Symbol, wait time.Duration, followed feature.Level) Admission {
	byShard := make(map[string][]string)
	for _, sym := range instruments {
		if s := r.client.ByPattern(sym.String()); s != nil {
			byShard[s.Name] = append(byShard[s.Name], sym.String())
		}
	}
	failed := make(map[string]readiness)
	for shard, names := range byShard {
		ctx, cancel := context.WithTimeout(r.alive, wait)
		err := r.client.ClaimAt(ctx, shard, names, followed)
		if cancel(); err != nil {
			failed[shard] = readiness{err: err}
		}
	}
	return Admission{r, instruments, failed}
}

// ownedBy returns at least those of some instruments that a shard has, or an error if it accepts no writes.
func (r *Recorder) ownedBy(shard *client.Shard, instruments []record.Symbol) (map[string]uint64, error) {
	ctx, cancel := context.WithTimeout(r.alive, AskTimeout)
	defer cancel()
	if err := r.client.Writable(ctx, *shard); err != nil {
		return nil, err
	}
	var names []string
	if len(instruments) <= namedMax {
		for _, sym := range instruments {
			names = append(names, sym.String())
		}
	}
	answer, err := r.client.ListedAmong(ctx, shard.Name, names)
	owned := make(map[string]uint64, len(answer.GetInstruments()))
	for _, st := range answer.GetInstruments() {
		if !st.Released {
			owned[st.Instrument] = st.LastSeq
		}
	}
	return owned, err
}
