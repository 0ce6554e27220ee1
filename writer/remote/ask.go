package remote

import (
	"context"
	"errors"
	"maps"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// This file has the calls that pass by the backlog.

// ListPairs first waits until the earlier transactions are durable, so that none is sent again under the new terms.
func (w *Writer) ListPairs(ctx context.Context, pairs ...writer.Pair) error {
	if err := w.WaitDurable(ctx); err != nil {
		return err
	}
	request := &pb.ListRequest{Engine: w.engine, After: new(w.Sequence())} // after keeps a delayed attempt from undoing a later listing
	for _, p := range pairs {
		request.Listings = append(request.Listings, &pb.Listing{
			Instrument: p.Instrument, Tick: stated(p.Tick), Base: p.Base, Quote: p.Quote, Lot: stated(p.Lot), Fields: maps.Collect(p.Fields.All()),
		})
	}
	_, err := w.ask(ctx, pb.Sidecar_List_FullMethodName, request)
	if status.Code(err) == codes.FailedPrecondition { // others publish meanwhile, so the listing has no certain place among theirs
		request.After = nil
		_, err = w.ask(ctx, pb.Sidecar_List_FullMethodName, request)
	}
	return err
}

// stated returns a number as the protocol has it: the zero value is left out.
func stated(d writer.Decimal) string {
	if d == (writer.Decimal{}) {
		return ""
	}
	return d.String()
}

// ask gives up when the writer stops.
func (w *Writer) ask(ctx context.Context, method string, request proto.Message) (*pb.Status, error) {
	if err := w.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(w.running, func() { cancel(w.Err()) })()
	return w.servers.ask(ctx, method, request)
}

// Backup asks the sidecar how far the lake is.
func (w *Writer) Backup(ctx context.Context) (writer.Backup, error) {
	answer, err := w.ask(ctx, pb.Sidecar_GetStatus_FullMethodName, &pb.StatusRequest{Engine: w.engine})
	b := answer.GetBackup()
	return writer.Backup{Exported: b.GetExported(), LagRecords: b.GetLagRecords(), Problem: b.GetProblem(), UnfinishedRows: b.GetUnfinishedRows()}, err
}

// Stats returns what the sidecar has said last.
func (w *Writer) Stats() writer.Stats {
	last, trouble := w.servers.state()
	if trouble == nil && last.Delay != "" {
		trouble = errors.New(last.Delay)
	}
	return writer.Stats{Sequence: w.Sequence(), Published: last.Published, Durable: last.Durable, Delivered: last.Delivered, Refused: last.Refused, Delay: trouble}
}

// Stoppable is WaitDurable, because the next writer needs only a sidecar.
func (w *Writer) Stoppable(ctx context.Context) error {
	if w.Err() != nil {
		return nil
	}
	return w.WaitDurable(ctx)
}

// Engine returns the name that the sidecar has accepted.
func (w *Writer) Engine() string { return w.engine }

// Shards returns "", because the shard map is the sidecar's.
func (*Writer) Shards() string { return "" }

// InstrumentFaults returns nil, because the options have no instruments.
func (*Writer) InstrumentFaults() []error { return nil }

// Collector has no metrics, because the sidecar serves them.
func (*Writer) Collector() prometheus.Collector {
	return prometheus.CollectorFunc(func(chan<- prometheus.Metric) {})
}
