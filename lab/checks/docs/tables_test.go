package docs

import (
	"fmt"
	"go/ast"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// byteTable is a table of offsets, sizes and fields in a comment beside a codec:
//
//	offset size  field
//	     0    8  magic "CHTABLE1"
type byteTable struct {
	place string // file and line of its head
	title string // the last line of text above it
	rows  []byteRow
}

type byteRow struct{ offset, size, text string }

var (
	tableHead    = regexp.MustCompile(`^\s*offset\s+size\s+field$`)
	tableRow     = regexp.MustCompile(`^\s*([a-z\d+]*\d[a-z\d+]*|[a-z](?:\+[a-z])*)\s+(\d+[a-z]?|\d+–\d+|[a-z]|…)\s+(.*)$`)
	totalInTitle = regexp.MustCompile(`, (\d+) bytes:?$`)
)

// byteTables returns the tables in the comments of all packages.
func byteTables(t *testing.T) []*byteTable {
	t.Helper()
	c := theCode(t)
	var all []*byteTable
	for _, files := range c.files {
		for _, f := range files {
			for _, group := range f.Comments {
				all = append(all, c.tablesIn(group)...)
			}
		}
	}
	if len(all) < 18 {
		t.Fatalf("only %d byte tables were found", len(all))
	}
	return all
}

func (c *code) tablesIn(group *ast.CommentGroup) (all []*byteTable) {
	var table *byteTable
	title := ""
	for _, comment := range group.List {
		text := strings.TrimPrefix(comment.Text, "//")
		row := tableRow.FindStringSubmatch(text)
		switch {
		case tableHead.MatchString(text):
			at := c.fset.Position(comment.Pos())
			table = &byteTable{place: fmt.Sprintf("%s:%d", at.Filename, at.Line), title: title}
			all = append(all, table)
		case strings.TrimSpace(text) == "":
			table = nil
			continue // the title may be further up
		case table != nil && row != nil:
			table.rows = append(table.rows, byteRow{row[1], row[2], row[3]})
		}
		title = text
	}
	return all
}

// after returns where the next row begins: a number, or terms joined by +.
func after(offset, size string) string {
	a, errA := strconv.Atoi(offset)
	b, errB := strconv.Atoi(size)
	switch {
	case errA == nil && errB == nil:
		return strconv.Itoa(a + b)
	case offset == "0":
		return size
	}
	return offset + "+" + size
}

// Every byte of a format appears in exactly one row.
func TestByteTablesHaveNoHoles(t *testing.T) {
	for _, table := range byteTables(t) {
		want := "0"
		for _, r := range table.rows {
			if r.offset != want {
				t.Errorf("%s: offset %s, the row before ends at %s", table.place, r.offset, want)
			}
			want = after(r.offset, r.size)
		}
		if m := totalInTitle.FindStringSubmatch(table.title); m != nil && want != m[1] {
			t.Errorf("%s: the table ends at %s, its title says %s bytes", table.place, want, m[1])
		}
	}
}

var offsetComment = regexp.MustCompile(`^(\d+)(?::|\n)`)

// The bodies of records are structs. A comment beside each field says its offset.
func TestBodiesSayTheirOffsets(t *testing.T) {
	c, checked := theCode(t), 0
	for _, f := range c.files[module+"/record"] {
		ast.Inspect(f, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			body, ok := spec.Type.(*ast.StructType)
			if ok && spec.Name.Name != "Record" && len(body.Fields.List[0].Names) == 0 { // it begins with the Header
				checked++
				checkOffsets(t, spec.Name.Name, body, offsetsOf(c.lookup("record."+spec.Name.Name).Type()))
			}
			return false
		})
	}
	known := 0
	for record.Type(known + 1).Known() {
		known++
	}
	// Deposit and Withdraw share a body. So do OrderInsert and OrderTriggered, the three asset entries, both settlements, the two decimal
	// trades, an engine's trade and bust, and the nine decimal order events. Countdown is a second body of its type.
	if checked != known-14 {
		t.Errorf("%d bodies were checked, for %d types of records", checked, known)
	}
}

func checkOffsets(t *testing.T, name string, body *ast.StructType, offsets []int64) {
	t.Helper()
	for i, field := range body.Fields.List {
		if len(field.Names) == 0 || field.Names[0].Name == "_" {
			continue
		}
		says := offsetComment.FindStringSubmatch(field.Comment.Text())
		if want := strconv.FormatInt(offsets[i], 10); says == nil || says[1] != want {
			t.Errorf("record.%s.%s is at offset %s, its comment says %q", name, field.Names[0], want, field.Comment.Text())
		}
	}
}

func offsetsOf(t types.Type) []int64 {
	body := t.Underlying().(*types.Struct)
	var fields []*types.Var
	for f := range body.Fields() {
		fields = append(fields, f)
	}
	return types.SizesFor("gc", "amd64").Offsetsof(fields)
}

// tableOf returns the byte table whose first row has a magic, or whose title has it.
func tableOf(t *testing.T, mark string) *byteTable {
	t.Helper()
	for _, table := range byteTables(t) {
		if table.rows[0].text == `magic "`+mark+`"` || strings.Contains(table.title, mark) {
			return table
		}
	}
	t.Fatalf("no byte table has %s", mark)
	return nil
}
