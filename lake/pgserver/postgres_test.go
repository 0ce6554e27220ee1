package pgserver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/pgtest"
)

// cells returns a statement's values as texts. All failures are alike.
func cells(t *testing.T, conn *pgconn.PgConn, statement string) (all []string, err error) {
	results, err := conn.Exec(t.Context(), statement).ReadAll()
	if err != nil {
		return []string{"ERROR"}, err
	}
	for _, row := range results[0].Rows {
		for _, v := range row {
			if all = append(all, string(v)); v == nil {
				all[len(all)-1] = "NULL"
			}
		}
	}
	return all, nil
}

// alike allows for the decimals that a division or an average is shown with.
func alike(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return a == b || errX == nil && errY == nil && strings.Contains(a+b, ".") && math.Abs(x-y) <= 1e-12*math.Abs(x)
}

// digest stands for many values in a recording.
func digest(values []string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", values))
	return fmt.Sprintf("%d values, %x", len(values), sum[:6])
}

const seeLive = "the answer is not PostgreSQL's: without -short, a test shows where they differ"

const recording = "testdata/postgres.answers"

func TestAnswersAreThoseRecorded(t *testing.T) {
	long.Scenario(t)
	compareAnswers(t, pgtest.Replay(t, recording))
}

func TestRecordedAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	compareAnswers(t, pgtest.Live(t, recording, *rewrite))
}

// Each line of testdata/postgres.sql is a query, or the select list of one. After the line "-- fail", both refuse it. After
// "-- differ", the answers differ: docs/reference/sql.md lists those forms. After "-- refused", only PostgreSQL answers.
func compareAnswers(t *testing.T, postgres *pgtest.Answers) {
	_, address := serve(t, openEngine(t), Config{})
	ours, err := pgconn.Connect(t.Context(), url(address)+"&dialect=postgresql")
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close(context.Background())
	compareSessions(t, connect(t, address).PgConn(), postgres)
	compareTimes(t, ours, postgres)
	postgres.Prepare(func(theirs *pgconn.PgConn) { copyTables(t, ours, theirs) })
	text, err := os.ReadFile("testdata/postgres.sql")
	if err != nil {
		t.Fatal(err)
	}
	part := "alike"
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if name, isHeading := strings.CutPrefix(line, "-- "); isHeading || line == "" {
			if isHeading {
				part = name
			}
			continue
		}
		if !strings.HasPrefix(line, "with ") {
			line = "select " + line
		}
		got, gotErr := cells(t, ours, line)
		want := pgtest.Ask(t, postgres, line, func(theirs *pgconn.PgConn) []string {
			values, _ := cells(t, theirs, line) // they show a failure
			return values
		})
		outcome := "differ"
		switch {
		case gotErr != nil && slices.Equal(got, want):
			outcome = "fail"
		case slices.EqualFunc(got, want, alike):
			outcome = "alike"
		case gotErr != nil:
			outcome = "refused"
		}
		if outcome != part {
			t.Errorf("%s: %s\n here %.40q %.150v\nthere %.40q", outcome, line, got[:min(len(got), 8)], gotErr, want[:min(len(want), 8)])
		}
	}
}

func copyTables(t *testing.T, ours, theirs *pgconn.PgConn) {
	for _, table := range []string{"trades", "order_events"} {
		columns, err := cells(t, ours, "SELECT '\"' || attname || '\" ' || format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = '"+table+"'::regclass ORDER BY attnum")
		if err == nil {
			_, err = cells(t, theirs, fmt.Sprintf("CREATE TABLE %s (%s)", table, strings.Join(columns, ", ")))
		}
		var rows bytes.Buffer
		if err == nil {
			_, err = ours.CopyTo(t.Context(), &rows, "COPY "+table+" TO STDOUT")
		}
		if err == nil {
			_, err = theirs.CopyFrom(t.Context(), &rows, "COPY "+table+" FROM STDIN")
		}
		if err != nil {
			t.Fatal(table, err)
		}
	}
}
