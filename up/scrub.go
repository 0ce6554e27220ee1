package up

// The lakes of imports and of ended engines have no exporter that runs. So up has them scrubbed, one at a time. The scrub leaves
// its findings in the lake, where each status reads them.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

const (
	// A lake rests for scrubRestFactor times as long as its scrub has taken, within these bounds.
	scrubRestFactor            = 100
	scrubRestMin, scrubRestMax = time.Minute, 24 * time.Hour
	// scrubPoll is how often up looks for lakes that are due.
	scrubPoll = 10 * time.Second
	// The files of a resting lake are listed again after listPausePerFile for each, and at least every listPauseMax.
	listPausePerFile, listPauseMax = 100 * time.Millisecond, 10 * time.Minute
)

// watch says when to scrub an ended lake. Nothing writes to such a lake, so any change of its files ends its rest.
type watch struct {
	due, listAt time.Time
	listing     uint64
}

func (w *watch) isDue(lake string, now time.Time) bool {
	if now.Before(w.listAt) {
		return !now.Before(w.due)
	}
	listing, dataFiles := hashOfFiles(lake)
	if listing != w.listing {
		w.due = now
	}
	w.listing, w.listAt = listing, now.Add(min(time.Duration(dataFiles)*listPausePerFile, listPauseMax))
	return !now.Before(w.due)
}

// hashOfFiles hashes the names, sizes and times of a lake's files. One that cannot be examined counts as missing.
func hashOfFiles(lake string) (hash uint64, dataFiles int) {
	sum := fnv.New64a()
	_ = fs.WalkDir(os.DirFS(lake), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || name == lakehead.ScrubName {
			return nil
		}
		if info, err := d.Info(); err == nil {
			fmt.Fprintln(sum, name, info.Size(), info.ModTime().UnixNano())
		}
		if path.Ext(name) == ".parquet" {
			dataFiles++
		}
		return nil
	})
	return sum.Sum64(), dataFiles
}

// keepEndedWhole scrubs and mends the lakes of the directory's ended clusters, from when begin is closed until ctx ends.
func (u *up) keepEndedWhole(ctx context.Context, begin <-chan struct{}) {
	<-begin
	watches := make(map[string]*watch) // by lake
	for ; ctx.Err() == nil; sleep.Together(ctx, scrubPoll) {
		listed, _ := u.loadFile() // the overview reports the error
		for _, c := range listed {
			if !u.isScrubbed(c) {
				continue
			}
			w := cmp.Or(watches[c.Lake], new(watch))
			watches[c.Lake] = w
			if !w.isDue(c.Lake, time.Now()) {
				continue
			}
			began := time.Now()
			err := u.scrub(ctx, c)
			if errors.Is(err, errBusy) || ctx.Err() != nil {
				continue
			}
			if err != nil {
				u.Log.Error("the lake of an ended cluster has failed its scrub", "cluster", c.Name, "error", err)
			}
			w.due = time.Now().Add(min(max(scrubRestFactor*time.Since(began), scrubRestMin), scrubRestMax))
		}
	}
}

// isScrubbed reports whether a cluster has ended, and has a lake in up's directory that needs no other catalog.
func (u *up) isScrubbed(c clusters.Cluster) bool {
	dir := u.homeOf(c)
	return c.HasEnded() && dir != "" && updir.MayExist(c.Lake) && !updir.IsImporting(dir) && !lakehead.HasOtherCatalog(c.Lake)
}

// scrub reads a lake beside any import. It takes the cluster's store only for damage that the lake alone cannot mend.
func (u *up) scrub(ctx context.Context, c clusters.Cluster) error {
	dir := u.homeOf(c)
	e := u.engineIn(dir, c.Name)
	exporter, err := e.child("exporter", "--scrub", "--lake", c.Lake)
	if err != nil {
		return err
	}
	err = exporter.run(ctx, nil)
	isDamaged := lakehead.ReadScrub(c.Lake).Problem != ""
	if err == nil || !isDamaged || foreign.LacksStore(dir) {
		return err
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if updir.IsImporting(dir) {
		return errBusy
	}
	return e.runExporter(ctx, new(struct{}), "--once", "--data-dir", dir, "--lake", c.Lake)
}
