// Package outlet keeps the execution reports of a FIX client in order while it gets old ones again.
package outlet

import (
	"slices"
	"strconv"
	"sync"

	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// heldMax bounds the reports that wait while a client gets old ones.
const heldMax = 10_000

// Outlet sends reports to a client. While the client gets old ones of an instrument, later ones of that are held back.
type Outlet struct {
	session *session.Session

	mu       sync.Mutex // taken last
	holding  bool       // guarded by mu, like what follows
	accounts []uint64   // whose old reports are sent; reports of other accounts pass
	held     []Report
	released map[string]uint64 // by instrument whose reports are not held back any more: the last record that the client has
	holds    int               // how often reports were held back
}

// Report is an ExecutionReport that a record has made.
type Report struct {
	Account    uint64
	Instrument string
	Seq        uint64 // of the record
	Body       wire.Body
	Again      bool // another gateway may have sent it before
}

// New returns the outlet of a session.
func New(s *session.Session) *Outlet { return &Outlet{session: s} }

// Send sends a report, unless older ones must come first.
func (o *Outlet) Send(r Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	through, released := o.released[r.Instrument]
	switch {
	case !slices.Contains(o.accounts, r.Account):
		o.send(&r)
	case released && r.Seq <= through:
	case !o.holding || released:
		o.send(&r)
	case len(o.held) < heldMax:
		o.held = append(o.held, r)
	default:
		o.session.End("too much has happened while old reports were sent: log on again, and say in RawData (96) which you have by now")
	}
}

// send names the stream of a report by its account and instrument. had.Told reads that name.
func (o *Outlet) send(r *Report) {
	o.session.Execution(strconv.FormatUint(r.Account, 10)+" "+r.Instrument, r.Seq, r.Body, r.Again)
}

// Hold holds back the reports of some accounts. It returns what Old, Release and End want. They do nothing if the client has logged on anew since.
func (o *Outlet) Hold(accounts ...uint64) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.holding, o.accounts, o.held, o.released = true, accounts, nil, map[string]uint64{}
	o.holds++
	return o.holds
}

// Holds reports whether the client has not logged on anew since a Hold.
func (o *Outlet) Holds(hold int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return hold == o.holds
}

// Old sends an old report. It returns false if the client has logged on anew.
func (o *Outlet) Old(hold int, r Report) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if hold == o.holds {
		o.send(&r)
	}
	return hold == o.holds
}

// Release sends the reports of an instrument that were held back. The client has those of records up to one: they are not sent again.
func (o *Outlet) Release(hold int, instrument string, through uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if hold != o.holds {
		return
	}
	others := o.held[:0]
	for _, r := range o.held {
		if r.Instrument != instrument {
			others = append(others, r)
		} else if r.Seq > through {
			o.send(&r)
		}
	}
	o.held, o.released[instrument] = others, through
}

// End sends all that is still held back.
func (o *Outlet) End(hold int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if hold != o.holds {
		return
	}
	for _, r := range o.held {
		o.send(&r)
	}
	o.holding, o.held = false, nil
}
