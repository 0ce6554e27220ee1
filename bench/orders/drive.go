package orders

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// saturate sends all requests one after the other.
func saturate(s system, requests []request) time.Duration {
	start := time.Now()
	for i := range requests {
		s.do(&requests[i])
	}
	return time.Since(start)
}

// atRate sends requests when they are due and returns their latencies.
func atRate(s system, requests []request, perSecond int) *measure.Histogram {
	h := measure.NewHistogram()
	clock := measure.Schedule{Start: time.Now(), PerSecond: perSecond}
	for i := range requests {
		clock.Await(i)
		s.do(&requests[i])
		h.Record(clock.Late(i))
	}
	return h
}

// trial is one system under one load.
type trial struct {
	flow     *flow
	open     opener
	requests int // how many of the flow to send
	rate     int // requests per second; 0: as fast as they are answered
	// each reports nanoseconds per request instead of requests per second.
	each bool
}

func (t trial) run(b *measure.Bench) func(context.Context) (measure.Sample, error) {
	return func(context.Context) (measure.Sample, error) {
		dir, remove, err := b.Dir()
		if err != nil {
			return measure.Sample{}, err
		}
		defer remove()
		s, err := t.open(t.flow, dir)
		if err != nil {
			return measure.Sample{}, err
		}
		sample := t.measure(s)
		if n := s.refused(); n > 0 {
			return measure.Sample{}, errors.Join(fmt.Errorf("%d requests had another result than when they were drawn", n), s.close())
		}
		return sample, s.close()
	}
}

func (t trial) measure(s system) measure.Sample {
	requests := t.flow.measured[:t.requests]
	before := readRuntime()
	var sample measure.Sample
	switch {
	case t.each:
		sample.Value = float64(saturate(s, requests).Nanoseconds()) / float64(len(requests))
	case t.rate == 0:
		sample.Value = float64(len(requests)) / saturate(s, requests).Seconds()
	default:
		sample.Latency = atRate(s, requests, t.rate)
		sample.Value = float64(sample.Latency.Latency().P50)
	}
	sample.More = readRuntime().since(before, len(requests))
	return sample
}
