//go:build !linux

package countinghouse

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/writer"
)

var errNeedsLinux = fmt.Errorf(`countinghouse: %w: a writer with its own Dir needs Linux: set Servers to a sidecar or "countinghouse up"`, ErrInvalid)

// local is never opened here.
type local struct{}

func openLocal(context.Context, WriterOptions) (*Writer, error) { return nil, errNeedsLinux }

func publishLocal(*local, uint64, []Entry) error { return errNeedsLinux }

func publishLocalAt(*local, uint64, time.Time, []Entry) error { return errNeedsLinux }

func publishLocalWith(context.Context, *local, writer.PublishOptions, []Entry) (uint64, error) {
	return 0, errNeedsLinux
}
