package program

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/pflag"
)

// Log holds the logging flags.
type Log struct {
	Level  string // debug, info, warn or error
	Format string // text or json
}

// Bind adds the flags.
func (l *Log) Bind(fs *pflag.FlagSet) {
	fs.StringVar(&l.Level, "log-level", "info", "debug, info, warn or error")
	fs.StringVar(&l.Format, "log-format", "text", "text or json")
}

// Logger returns a logger to w. Its errors wrap ErrUsage and name the flag.
func (l *Log) Logger(w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		return nil, fmt.Errorf("%w: --log-level: %q: use debug, info, warn or error", ErrUsage, l.Level)
	}
	o := &slog.HandlerOptions{Level: level}
	switch l.Format {
	case "text":
		return slog.New(slog.NewTextHandler(w, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, o)), nil
	}
	return nil, fmt.Errorf("%w: --log-format: %q: use text or json", ErrUsage, l.Format)
}
