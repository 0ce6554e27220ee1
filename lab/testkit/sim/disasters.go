package sim

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// lostFor is how long a lost site stays away.
const lostFor = 8 * time.Second

// disasters make a person promote a site.
var disasters = []func(*person, context.Context){(*person).loseSite, (*person).loseHalfCopied, (*person).loseBoth, (*person).doubtSlowLink, (*person).doubtRefusal}

// separate cuts the link between the sites. A promotion seals the journal, and readers at the lost site are retracted.
func (p *person) separate(lasts time.Duration) {
	for _, w := range []*world{p.world, p.other} {
		w.cutUntil, w.healedAt, w.forced, w.damaged = p.now+lasts, max(w.healedAt, p.now+lasts), true, true
	}
}

func (w *world) killPair(lasts time.Duration) {
	for _, x := range w.pair {
		x.restart(x.disk, lasts)
	}
}

// promote asks a site once. It returns errBroken if no process answers.
func (p *person) promote(ctx context.Context, w *world, atRecord *uint64) error {
	x, err, answered := pick(p.world, w.pair[:]), errBroken, false
	if x.site != nil {
		x.Go(func() {
			_, err = x.site.Promote(ctx, record.Act{}, atRecord)
			x.noteError(x.name+" is promoted", errors.Join(errors.New("answered"), err))
			answered = true
		})
		p.await(ctx, forever, func() bool { return answered || x.dead })
	}
	return err
}

// insist repeats a promotion while the other site is away, and reports whether it was accepted.
func (p *person) insist(ctx context.Context, w *world) bool {
	for w.cutUntil > p.now {
		if p.promote(ctx, w, nil) == nil {
			return true
		}
		p.sleep(ctx, time.Second/2)
	}
	return false
}

// loseSite promotes the replica, while the other site is dead or only cut off.
func (p *person) loseSite(ctx context.Context) {
	lost, left := p.trading()
	p.note(p.name, "loses a site", lost.tip().end)
	p.separate(lostFor)
	if p.sleep(ctx, p.upTo(time.Second)); p.oneIn(2) {
		lost.killPair(lostFor)
	}
	p.insist(ctx, left)
}

// loseHalfCopied loses the promoted site too, while the returning one empties itself or copies again.
func (p *person) loseHalfCopied(ctx context.Context) {
	returning, _ := p.trading()
	p.loseSite(ctx)
	if !p.await(ctx, lostFor+settleMax, func() bool { return p.result.Counts["emptied"] > 0 }) {
		return // it had no record of its own
	}
	p.sleep(ctx, p.upTo(20*distance))
	p.note(p.name, "loses a site while the other copies", returning.tip().end)
	if p.separate(lostFor); p.insist(ctx, returning) || p.oneIn(2) {
		return
	}
	p.separate(lostFor)
	end := returning.journal().End
	p.note(p.name, "names the last record", end)
	for _, t := range p.byTime {
		t.named = t.named || t.end > end
	}
	_ = p.promote(ctx, returning, &end) // the sites settle either way
}

// loseBoth loses the promoted site before the first one returns. A person then declares that the first one counts.
func (p *person) loseBoth(ctx context.Context) {
	first, second := p.trading()
	p.separate(4 * lostFor)
	first.killPair(lostFor)
	if p.sleep(ctx, time.Second); !p.insist(ctx, second) {
		return
	}
	p.sleep(ctx, 2*time.Second)
	second.killPair(second.cutUntil - p.now)
	if !p.await(ctx, 2*lostFor, func() bool { return first.active().leased() }) || !p.insist(ctx, first) {
		return
	}
	p.note(p.name, "declares that a site counts", first.tip().end)
	p.settleSites(ctx)
	trading, _ := p.trading()
	p.require(trading == first, "sites", "the earlier promotion has won")
	first.closed = false
}

// doubtSlowLink asks for a promotion while records arrive, and no question is answered in time.
func (p *person) doubtSlowLink(ctx context.Context) {
	p.settleSites(ctx)
	first, second := p.trading()
	first.closed, second.congestedUntil, second.healedAt = false, p.now+lostFor, p.now+lostFor
	p.sleep(ctx, time.Second)
	p.note(p.name, "doubts a slow link", second.tip().end)
	p.require(p.promote(ctx, second, nil) != nil, "sites", "a site is promoted while the other one sends records")
}

// doubtRefusal asks for a promotion while the other site trades, and refuses the replica's certificate.
func (p *person) doubtRefusal(ctx context.Context) {
	p.settleSites(ctx)
	first, second := p.trading()
	first.closed, second.refusedUntil, second.healedAt = false, p.now+lostFor, p.now+lostFor
	p.sleep(ctx, time.Second)
	p.note(p.name, "doubts a site that refuses", second.tip().end)
	p.require(p.promote(ctx, second, nil) != nil, "sites", "a site is promoted while the other one refuses it")
}
