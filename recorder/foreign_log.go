package recorder

import (
	"context"
	"log/slog"
	"strings"

	"github.com/countinghouse/countinghouse/recorder/journal"
)

// recorderLog words the log of a Foreign like its errors; see journal.ForWriter.
type recorderLog struct {
	slog.Handler
	outboxDir string
}

// Handle implements slog.Handler.
func (l recorderLog) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, strings.ReplaceAll(r.Message, "exchange", "writer"), r.PC)
	for a := range r.Attrs {
		if err, is := a.Value.Any().(error); is {
			a.Value = slog.AnyValue(journal.ForWriter(err, l.outboxDir))
		}
		out.AddAttrs(a)
	}
	return l.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (l recorderLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return recorderLog{l.Handler.WithAttrs(attrs), l.outboxDir}
}

// WithGroup implements slog.Handler.
func (l recorderLog) WithGroup(name string) slog.Handler {
	return recorderLog{l.Handler.WithGroup(name), l.outboxDir}
}
