package fire

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// wallTime lists the places where the storage node converts a time to or from a number or a date, and why a
// clock jump is harmless there.
var wallTime = map[string]string{
	"wal/frame.go unixNanos":                   "AppendedAt, of which a metric is made",
	"wal/frame.go frameHeader.entry":           "the same",
	"transport/convert.go entriesToProto":      "the same",
	"transport/convert.go entriesFromProto":    "the same",
	"datadir/identity.go writeIdentity":        "a date for people",
	"replica/recovery.go Replica.planRecovery": "the same",
	"replica/recovery.go recoveryProto":        "the same",
	"replica/scrub.go Replica.scrubOnce":       "a date for people",
	"replica/status.go Replica.status":         "an exchange starts if any one node agrees with its clock",
	"census/clock.go verdictOf":                "a writer compares its clock with the members'; no node runs this",
	"clusters/end.go End.UnmarshalText":        "a date for people",
	"clusters/follow.go Follower[T].noteFile":  "only asks whether a file has changed",
	"snapshots/snapshots.go Store.id":          "never falls: it is at least one more than the one before",
}

// takesApart lists the methods of time.Time and the functions of package time whose
// results have no monotonic clock reading.
var takesApart = []string{
	"Unix", "UnixNano", "UnixMilli", "UnixMicro", "UTC", "Local", "In", "Date", "Clock", "YearDay", "ISOWeek", "Weekday",
	"AppendFormat", "GobEncode", "Parse", "ParseInLocation", "ModTime",
}

// The wall clock affects only the places in wallTime. All other code uses differences of
// time.Now, which follow the monotonic clock.
func TestWallTimeDecidesNothing(t *testing.T) {
	found := map[string]bool{}
	files := 0
	err := filepath.WalkDir("../../storagenode", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files++
		for _, decl := range file.Decls {
			if usesWallTime(decl) {
				found[strings.TrimPrefix(filepath.ToSlash(path), "../../storagenode/")+" "+nameOf(decl)] = true
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, place := range slices.Sorted(maps.Keys(found)) {
		if wallTime[place] == "" {
			t.Errorf("%s takes a time apart: use differences of time.Now, or say here why the wall clock may jump", place)
		}
	}
	for place := range wallTime {
		if !found[place] {
			t.Errorf("%s does not use the wall clock any more", place)
		}
	}
	if files < 50 {
		t.Errorf("only %d files were read", files)
	}
	t.Logf("%d files, %d places", files, len(found))
}

func usesWallTime(decl ast.Decl) (uses bool) {
	ast.Inspect(decl, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(takesApart, s.Sel.Name) {
			uses = true
		}
		return true
	})
	return uses
}

func nameOf(decl ast.Decl) string {
	f, ok := decl.(*ast.FuncDecl)
	if !ok {
		return "(declaration)"
	}
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}
