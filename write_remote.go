package countinghouse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/remote"
)

func openRemote(ctx context.Context, o WriterOptions) (*Writer, error) {
	if err := o.checkRemote(); err != nil {
		return nil, fmt.Errorf("open a writer: %w: %w", ErrInvalid, err)
	}
	source, err := certificate(o.TLSDir)
	if err != nil {
		return nil, err
	}
	inner, err := remote.Open(ctx, remote.Options{
		Servers: o.Servers, Dial: []grpc.DialOption{sidecarCredentials(source, o.Key)}, Engine: o.Engine, BacklogBytes: o.BacklogBytes, Log: o.Log,
	})
	if err != nil {
		return nil, err
	}
	if source != nil {
		go source.Run(inner.Context())
	}
	return &Writer{remote: inner, either: inner}, nil
}

func sidecarCredentials(source *identity.Source, key string) grpc.DialOption {
	switch {
	case key != "":
		return keys.DialOption(key)
	case source != nil:
		return grpc.WithTransportCredentials(source.Client(identity.Identity{Cluster: source.Self().Cluster, Role: identity.Exchange}))
	}
	return grpc.WithTransportCredentials(insecure.NewCredentials())
}

// checkRemote refuses what a writer with Servers would have to ignore.
func (o WriterOptions) checkRemote() error {
	for _, address := range o.Servers {
		if _, _, err := net.SplitHostPort(address); err != nil || strings.Contains(address, "/") {
			return fmt.Errorf("Servers has %q: give the host:port of gRPC, such as 127.0.0.1:7070", address)
		}
	}
	const isTheServers = "that is the server's business"
	for _, option := range []struct {
		name, remedy string
		isSet        bool
	}{
		{"Dir and Shards", isTheServers, o.Dir != "" || o.Shards != ""},
		{"Exporter, Displace and FormerEngine", isTheServers, o.Exporter != "" || o.Displace || o.FormerEngine != ""},
		{"Currency and MinorUnit", isTheServers, o.Currency != "" || o.MinorUnit != Decimal{}},
		{"JournalKeep and JournalBytes", isTheServers, o.JournalKeep != 0 || o.JournalBytes != 0},
		{"Instruments, Pairs and SkipFaultyInstruments", "call Writer.ListPairs, or give the server --instrument", len(o.Instruments)+len(o.Pairs) > 0 || o.SkipFaultyInstruments},
	} {
		if option.isSet {
			return fmt.Errorf("with Servers, leave out %s: %s", option.name, option.remedy)
		}
	}
	switch {
	case o.Key != "" && o.TLSDir != "":
		return errors.New("set either Key or TLSDir")
	case o.BacklogBytes < 0:
		return fmt.Errorf("BacklogBytes %d is negative", o.BacklogBytes)
	}
	return nil
}

// publishPatiently is publishRemote for the methods that have no context, and always a number.
func (w *Writer) publishPatiently(o writer.PublishOptions, entries []Entry) error {
	if err := writer.CheckSequence(o.Sequence); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), remote.Patience)
	defer cancel()
	_, err := w.publishRemote(ctx, o, entries)
	return err
}

func (w *Writer) publishRemote(ctx context.Context, o writer.PublishOptions, entries []Entry) (uint64, error) {
	events, err := eventsOf(entries)
	if err != nil {
		err = fmt.Errorf("countinghouse: %w: %w", ErrInvalid, err)
	}
	if err := cmp.Or(err, o.Check()); err != nil {
		w.remote.Skip(o)
		return 0, err
	}
	return w.remote.Publish(ctx, o, events)
}
