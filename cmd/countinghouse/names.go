package main

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// namesWait is how long a command asks the shards for long names. After that it shows symbols.
const namesWait = 3 * time.Second

// longNames returns the long names of streams. file is the shard map as it was read.
func longNames(ctx context.Context, c *client.Client, file *client.Map, streams []string) placement.Names {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), namesWait)
	defer cancel()
	return history.ReadNames(ctx, c, file, client.Replica{}, streams)
}

// spell replaces the symbols in a message by long names.
func spell(ctx context.Context, c *client.Client, file *client.Map, text string) string {
	return longNames(ctx, c, file, placement.DerivedIn(text)).Text(text)
}

// spelled is an error whose message has long names in place of symbols.
type spelled struct {
	error
	names placement.Names
}

func (s spelled) Error() string { return s.names.Text(s.error.Error()) }

func (s spelled) Unwrap() error { return s.error }

// spellError is spell for an error, which may be nil.
func spellError(ctx context.Context, c *client.Client, file *client.Map, err error) error {
	if err == nil {
		return nil
	}
	return spelled{err, longNames(ctx, c, file, placement.DerivedIn(err.Error()))}
}

// nameOfArg returns the long name of an instrument that was given by name or by symbol. It fails if the stream of that
// symbol has another name.
func nameOfArg(ctx context.Context, c *client.Client, from client.Replica, instrument string) (placement.Names, error) {
	stream := placement.Stream(instrument)
	names := history.ReadNames(ctx, c, c.Map(), from, []string{stream})
	switch stated := names.Of(stream); {
	case stated == stream:
		return placement.NamesIn([]string{instrument}), nil
	case instrument != stream && instrument != stated:
		return nil, program.Exit(program.ExitUsage, fmt.Errorf("%s was never listed: its symbol %s belongs to %s", instrument, stream, stated))
	}
	return names, nil
}
