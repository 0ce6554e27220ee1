package query

// A statement chooses its files by the summaries of their manifests first. So its work follows what it reads, and not what
// the lake has.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// chosenFilesMax bounds the files of a table that a statement lists before it runs. A scan finds the others as it goes.
const chosenFilesMax = 1 << 14

// filter says which files a statement needs. It is safe for concurrent use, and a nil one takes all.
type filter struct {
	mu sync.Mutex
	// byBounds is asked about manifests and files. byContent, unless it is nil, is asked about the files that pass.
	byBounds, byContent warehouse.Wanted
}

func byBounds(wanted warehouse.Wanted) *filter { return &filter{byBounds: wanted} }

func (f *filter) mayNeed(m *warehouse.Manifest) bool {
	if f == nil {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byBounds(&m.File)
}

func (f *filter) needs(file *warehouse.File) bool {
	if f == nil {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byBounds(file) && (f.byContent == nil || f.byContent(file))
}

// appendNeeded appends the needed files of a manifest. It reports false, and appends none, if they exceed a limit.
func (f *filter) appendNeeded(ctx context.Context, files []warehouse.File, m *warehouse.Manifest, limit int) (_ []warehouse.File, fit bool, _ error) {
	before := len(files)
	for file, err := range m.Files(ctx) {
		if err != nil {
			return files[:before], false, err
		}
		if !f.needs(&file) {
			continue
		}
		if len(files) == limit {
			return files[:before], false, nil
		}
		files = append(files, file)
	}
	return files, true, nil
}

// choose selects the files of a table that pass a filter and may have the first rows of an order. They come in that
// order, or else in that of their records. A manifest that cannot be read is left to the scan, which reports it.
func (r *reading) choose(t *tables.Table, needed *filter, top prune.Top) selection {
	manifests := slices.DeleteFunc(slices.Clone(r.cut.lake[t].Manifests), func(m *warehouse.Manifest) bool { return !needed.mayNeed(m) })
	if !slices.Contains(sortKeys, top.Column) || !prune.Sort(top, manifests) {
		top = prune.Top{}
	}
	rows := r.cut.certainRows
	if top.LacksBusted {
		rows = r.standingRows
	}
	var files []warehouse.File
	var cutoff prune.Cutoff
	for len(manifests) > 0 {
		if cutoff.Excludes(top, manifests[0]) {
			manifests = nil
			break
		}
		var fit bool
		files, fit, _ = needed.appendNeeded(r.ctx, files, manifests[0], r.cut.of.engine.chosenFilesMax)
		if !fit {
			break
		}
		manifests = manifests[1:]
		if top.Rows > 0 {
			files, cutoff = prune.Leading(top, files, rows)
		}
	}
	if top.Column == "" {
		slices.SortStableFunc(files, func(a, b warehouse.File) int { return cmp.Compare(a.First, b.First) })
	} else if top.Rows == 0 {
		files, _ = prune.Leading(top, files, rows)
	}
	return r.place(selection{inPlace: placed{live: r.cut.liveFiles(t), isLiveFirst: top.Descending}, scanned: files, rest: manifests, needed: needed})
}

// sortKeys are the columns by which a query's order selects files. All tables have them, and without nulls.
var sortKeys = []string{"time", "time_ns", "global_seq"}

func (c *cut) certainRows(f *warehouse.File) int64 {
	if f.Last > c.complete { // the cut lacks some of its rows
		return 0
	}
	return f.Rows
}

// standingRows is certainRows without the busted trades.
func (r *reading) standingRows(f *warehouse.File) int64 {
	found, err := r.cut.undoings(r.ctx)
	if err != nil { // the query reports it
		return 0
	}
	busted := found.find(int64(f.Last)+1, 0) - found.find(int64(f.First), 0)
	return max(r.cut.certainRows(f)-int64(busted), 0)
}

// shownBounds are the bounds of a file or a manifest, for the rows that SQL shows.
type shownBounds struct {
	*warehouse.File
	cut *cut
}

// isJoined reports whether a join may give a column other values than the file stores.
func (b shownBounds) isJoined(column string) bool {
	return slices.Contains(derivedColumns[b.Table()], column) && b.cut.isUnfinished(b.File)
}

// Lacks implements prune.Filtered. An engine whose ids are numbers has no texts.
func (b shownBounds) Lacks(column string, _ any) bool {
	return strings.HasSuffix(column, "_text") && !b.isJoined(column) && b.AllNull(column)
}

// TextRange implements prune.File.
func (b shownBounds) TextRange(column string) (low, high string, known bool) {
	if b.isJoined(column) {
		return "", "", false
	}
	return b.File.TextRange(column)
}
