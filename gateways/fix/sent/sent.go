// Package sent tracks an account's requests from when they are sent until their records arrive. If an exchange's
// machine fails, the requests that it answered last may be lost, and no record says so.
package sent

import (
	"slices"
	"sync"
	"time"
)

// Request is a request that was sent to the exchange.
type Request struct {
	Number     uint64 // the client order id; several sessions may use the same one at once
	Refuse     func() // tells the client that the request was lost
	Instrument string
	Seq        uint64 // the request's last record, 0 until the exchange has answered
	began      uint64 // how far the instrument's stream had been read when the request was sent
	at         time.Time
}

// lostAfter is how long to wait for a record before asking the exchange whether it still knows the request.
const lostAfter = 5 * time.Second

// List holds the requests whose records have not arrived yet. The zero value is empty. It may be used by several goroutines.
type List struct {
	mu       sync.Mutex
	requests map[uint64][]*Request // by their numbers
}

// Add records a request that is about to be sent. began is how far the instrument's stream has been read. The caller
// must pass the result to Answered.
func (l *List) Add(number uint64, instrument string, began uint64, refuse func()) *Request {
	r := &Request{Number: number, Refuse: refuse, Instrument: instrument, began: began}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests == nil {
		l.requests = map[uint64][]*Request{}
	}
	l.requests[number] = append(l.requests[number], r)
	return r
}

// Answered records the exchange's response: the sequence number of the request's last record, or 0 if it was not
// accepted. repeated means that the response belongs to an earlier request with the same id, so no record will come.
func (l *List) Answered(r *Request, seq uint64) (repeated bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !slices.Contains(l.requests[r.Number], r): // the record arrived before the response
		return false
	case seq == 0 || seq <= r.began:
		l.remove(r)
		return seq != 0
	}
	r.Seq, r.at = seq, time.Now()
	return false
}

// Recorded notes that the record of a request has come.
func (l *List) Recorded(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.requests, number)
}

// Remove takes a request off the list, and reports whether it was there.
func (l *List) Remove(r *Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remove(r)
}

func (l *List) remove(r *Request) bool {
	same := l.requests[r.Number]
	i := slices.Index(same, r)
	switch {
	case i < 0:
		return false
	case len(same) == 1:
		delete(l.requests, r.Number)
	default:
		l.requests[r.Number] = slices.Delete(same, i, i+1)
	}
	return true
}

// Lost returns the requests whose records are overdue at now, and removes those that are certainly lost. read says how
// far each instrument's stream has been read.
func (l *List) Lost(read map[string]uint64, now time.Time) (certain, doubtful []*Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, same := range l.requests {
		for _, r := range same {
			switch {
			case r.Seq == 0:
			case read[r.Instrument] >= r.Seq: // other records have taken its sequence number
				certain = append(certain, r)
			case now.Sub(r.at) > lostAfter:
				doubtful = append(doubtful, r)
			}
		}
	}
	for _, r := range certain {
		l.remove(r)
	}
	return certain, doubtful
}
