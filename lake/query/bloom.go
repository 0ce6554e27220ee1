package query

// DuckDB asks a file's Bloom filters only about a condition on one column. An order's fills have the order in one of two.

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
)

// filteredSuffixes end the names of the columns that may have Bloom filters.
var filteredSuffixes = []string{"order_id", "trade_id", "order_text", "trade_text"}

// probedFile is a file of a lake in a directory. It is opened when its filters are first asked.
type probedFile struct {
	shownBounds
	ctx      context.Context
	isOpened bool
	file     *os.File
	content  *parquet.File // nil if the file cannot be read, which the query will report
}

// Lacks implements prune.Filtered.
func (p *probedFile) Lacks(column string, value any) bool {
	if p.shownBounds.Lacks(column, value) {
		return true
	}
	isFiltered := slices.ContainsFunc(filteredSuffixes, func(suffix string) bool { return strings.HasSuffix(column, suffix) })
	_, isText := value.(string)
	mayBeIncomplete := isText && p.cut.isUnfinished(p.File)
	if !isFiltered || mayBeIncomplete || p.cut.of.remote {
		return false
	}
	p.open()
	if p.content == nil {
		return false
	}
	leaf, exists := p.content.Schema().Lookup(column)
	if !exists {
		return false
	}
	for _, group := range p.content.RowGroups() {
		filter := group.ColumnChunks()[leaf.ColumnIndex].BloomFilter()
		if filter == nil {
			return false
		}
		mayHave, err := filter.Check(parquet.ValueOf(value))
		if mayHave || err != nil {
			return false
		}
	}
	return true
}

func (p *probedFile) open() {
	if p.isOpened {
		return
	}
	p.isOpened = true
	if p.ctx.Err() != nil || p.cut.of.check(p.ctx, p.File) != nil { // a flipped bit in a filter would hide rows
		return
	}
	file, err := os.Open(p.cut.of.pathOf(p.File))
	if err != nil {
		return
	}
	p.file = file
	content, err := parquet.OpenFile(file, p.Bytes, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err == nil {
		p.content = content
	}
}

func (p *probedFile) close() {
	if p.file != nil {
		p.file.Close()
	}
}
