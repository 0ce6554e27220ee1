package up

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/updir"
)

func TestAnImportGivesWayAndRemovesOnlyItsOwnCluster(t *testing.T) {
	for _, wasThere := range []bool{false, true} {
		l := Local{Dir: filepath.Join(t.TempDir(), "history"), Log: slog.New(slog.DiscardHandler), Stderr: io.Discard}
		want := "Nothing was kept"
		if wasThere {
			must(0, os.Mkdir(l.Dir, 0o700))
			want = "A part may be stored"
		}
		fills := make(chan struct{})
		ctx, stop := WhileRoom(t.Context(), func() error {
			select {
			case <-fills:
				return CheckRoom(l.Dir, math.MaxInt64/2)
			default:
				return nil
			}
		})
		err := l.Run(ctx, output.New(output.JSON, io.Discard, io.Discard), func(pb.SidecarServer, string, string) error {
			close(fills)
			<-ctx.Done()
			return context.Canceled
		})
		stop()
		if !errors.Is(err, ErrNoRoom) || !strings.Contains(err.Error(), want) || updir.MayHaveRecords(l.Dir) != wasThere {
			t.Errorf("was there: %v; has records: %v; error: %v", wasThere, updir.MayHaveRecords(l.Dir), err)
		}
	}
}
