package orders

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// recordsWarm is the number of warm-up requests, whose records are dropped. Books and accounts are empty at first.
const recordsWarm = 2000

// Records returns n consecutive records of an instrument, as an exchange publishes them in
// this suite's flow, numbered from 1.
func Records(n int) ([]record.Record, error) {
	f, err := drawFlow(1, recordsWarm, n)
	if err != nil {
		return nil, err
	}
	sink := new(keepingSink)
	s, err := startExchange(f, sink, func() error { return nil })
	if err != nil {
		return nil, err
	}
	warm := len(sink.records)
	for i := range f.measured {
		s.do(&f.measured[i])
	}
	var out []record.Record
	for _, r := range sink.records[warm:] {
		if len(out) < n && r.Instrument == f.terms[0].Symbol {
			r.Seq, r.GlobalSeq = uint64(len(out)+1), uint64(len(out)+1)
			out = append(out, *r)
		}
	}
	if len(out) < n {
		return nil, fmt.Errorf("%d requests led to %d records only", n, len(out))
	}
	return out, nil
}

// keepingSink keeps what is published.
type keepingSink struct{ records []*record.Record }

func (k *keepingSink) Reserve(int) bool  { return true }
func (k *keepingSink) Commit()           {}
func (k *keepingSink) Published() uint64 { return uint64(len(k.records)) }

func (k *keepingSink) Next() *record.Record {
	r := new(record.Record)
	k.records = append(k.records, r)
	r.GlobalSeq = uint64(len(k.records))
	return r
}
