package table

import (
	"slices"
	"strings"
)

// bookKeys are the usual names of the columns that say which book a row belongs to.
var bookKeys = strings.Fields(`symbol sym ticker instrument instrumentid pair currencypair product productid contract
	security securityid isin ric stock stockcode code asset coin market exchange venue`)

// bookCell is a column that names the book, and the first name in it.
type bookCell struct {
	at    int
	first string
}

func bookCells(header []string) (cells []bookCell) {
	for i, name := range header {
		if slices.Contains(bookKeys, Key(name)) {
			cells = append(cells, bookCell{at: i})
		}
	}
	return cells
}

// checkBook fails if the row names another book than the rows above it.
func (t *Reader) checkBook() {
	for i, c := range t.book {
		switch name := strings.TrimSpace(t.row[c.at]); {
		case c.first == "":
			t.book[i].first = name
		case name != "" && name != c.first:
			t.FailRow("%.40q follows %.40q in the column %.40q: a file holds one book, so split it by this column, or rename the column if it means something else", name, c.first, t.header[c.at])
		}
	}
}
