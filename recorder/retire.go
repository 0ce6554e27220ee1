package recorder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/held"
	"github.com/countinghouse/countinghouse/recorder/loss"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// LastIncarnation returns the incarnation of the exchange that last used Config.OutboxDir, 0 if
// there is no outbox.
func LastIncarnation(config Config) (uint64, error) {
	if !outbox.Is(config.OutboxDir) {
		return 0, nil
	}
	known, err := config.loadState()
	if err != nil {
		return 0, err
	}
	last := max(known.Incarnation, 1)
	if grant, err := subscriber.ReadGrant(config.OutboxDir); err == nil { // v0.5 has noted a fence after the start only there
		last = max(last, grant.Incarnation)
	}
	return last, nil
}

// Succeeded reports whether another exchange has taken over since the last use of Config.OutboxDir. It also returns
// true if there is no outbox.
func Succeeded(ctx context.Context, config Config) (yes bool, err error) {
	return ask(ctx, config, func(c *succession.Config, disk *files) (bool, error) {
		own, err := LastIncarnation(*disk.config)
		if err != nil || own == 0 {
			return own == 0, err
		}
		return c.Succeeded(ctx, own)
	})
}

// Retire removes the outbox and the state file of a stopped exchange after another has taken over. It keeps the
// checkpoints. An outbox is renamed instead if it is of another history, or has records that the shards lack.
func Retire(ctx context.Context, config Config) (lost loss.Loss, err error) {
	if err := config.Complete(); err != nil {
		return lost, err
	}
	dir := config.OutboxDir
	if outbox.Is(dir) {
		v, judgeErr := ask(ctx, config, func(c *succession.Config, disk *files) (succession.Verdict, error) { return judge(ctx, c, disk, &lost) })
		switch now := time.Now().UTC().Format("20060102T150405.000000000"); {
		case judgeErr != nil:
			return loss.Loss{}, fmt.Errorf("retire outbox %s: %w", dir, judgeErr)
		case v.Foreign != nil:
			aside := dir + ".foreign-" + now
			config.Log.Error("the outbox is set aside", "because", v.Foreign, "kept", aside)
			if err = os.Rename(dir, aside); err == nil {
				_ = os.Rename(statefile.Path(dir), statefile.Path(aside)) // there may be none
			}
		case lost.Records > 0:
			lost.Kept = dir + ".lost-" + now
			err = keepLost(dir, &lost)
		default:
			err = outbox.Remove(dir)
		}
		if outbox.Is(dir) { // it must not stay without its state file
			return lost, err
		}
	}
	if removeErr := statefile.Remove(dir); !errors.Is(removeErr, os.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return lost, err
}

// LostBytesMax bounds the outboxes with lost records together. Each keeps only the files that have such records.
const LostBytesMax = 2 << 30

// keepLost sets an outbox aside. At the bound it fails: an older one may have the only copy of its records.
func keepLost(dir string, lost *loss.Loss) error {
	if used := bytesOfLost(dir); used >= LostBytesMax {
		*lost = loss.Loss{}
		return fmt.Errorf("the outbox has records that storage lacks, and the directories %s.lost-* with earlier ones take %d MiB: "+
			"move those away, or delete the ones that you have dealt with", dir, used>>20)
	}
	if err := os.Rename(dir, lost.Kept); err != nil {
		return err
	}
	return outbox.Shrink(lost.Kept, lost.Records)
}

func bytesOfLost(dir string) (bytes int64) {
	parent := os.DirFS(filepath.Dir(dir))
	names, _ := fs.Glob(parent, "*.lost-*/*") // the pattern is well-formed
	for _, name := range names {
		if info, err := fs.Stat(parent, name); err == nil && strings.HasPrefix(name, filepath.Base(dir)+".lost-") {
			bytes += info.Size()
		}
	}
	return bytes
}

// judge also counts the records that are lost.
func judge(ctx context.Context, c *succession.Config, disk *files, lost *loss.Loss) (v succession.Verdict, err error) {
	disk.options.SegmentRecords = 0 // the outbox is only read, and the setting may have changed
	known, err := statefile.Load(c.OutboxDir, disk.config.Shards.Cluster)
	if errors.Is(err, record.ErrVersion) {
		return v, err
	}
	if err != nil { // a standby needs none
		known = statefile.New(c.OutboxDir, disk.config.Shards.Cluster)
	}
	if v, err = c.Judge(ctx, known); err != nil || v.Lost == 0 {
		return v, err
	}
	return v, count(lost, disk.History, v.Lost)
}

// count adds to l all records from the start of the transaction that contains missing. The exchange that took over
// continued after the previous transaction.
func count(l *loss.Loss, h *held.History, missing uint64) error {
	src, err := h.Kept()
	if err != nil {
		return err
	}
	var transaction []record.Record // the current transaction's records before missing
	for {
		r, err := src.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if r.GlobalSeq < missing {
			if transaction = append(transaction, *r); r.Flags&record.FlagLast != 0 {
				transaction = transaction[:0]
			}
			continue
		}
		for i := range transaction {
			l.Add(&transaction[i])
		}
		transaction = nil
		l.Add(r)
	}
}

// Unused reports whether there is neither an outbox nor a state file.
func Unused(config Config) bool {
	_, err := os.Stat(statefile.Path(config.OutboxDir))
	return errors.Is(err, os.ErrNotExist) && !outbox.Is(config.OutboxDir)
}

// ReachShards returns nil once the shards that a start needs answer. After Config.StorageWait the error wraps ErrShards.
func ReachShards(ctx context.Context, config Config) (err error) {
	_, err = ask(ctx, config, func(c *succession.Config, _ *files) (any, error) { return nil, c.Reach(ctx) })
	return err
}
