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
	compareLines(t, "testdata/postgres.sql", postgres, map[string]*pgconn.PgConn{postgresDialect: ours})
}

const dialectRecording = "testdata/dialect.answers"

func TestFormsHaveTheirRecordedMeanings(t *testing.T) {
	long.Scenario(t)
	compareForms(t, pgtest.Replay(t, dialectRecording))
}

func TestFormsRecordedAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	compareForms(t, pgtest.Live(t, dialectRecording, *rewrite))
}

func compareForms(t *testing.T, postgres *pgtest.Answers) {
	_, address := serve(t, openEngine(t), Config{})
	conns := map[string]*pgconn.PgConn{ownDialect: connect(t, address).PgConn(), postgresDialect: connect(t, address).PgConn()}
	if _, err := conns[postgresDialect].Exec(t.Context(), "SET dialect = postgresql").ReadAll(); err != nil {
		t.Fatal(err)
	}
	compareLines(t, "testdata/dialect.sql", postgres, conns)
}

// compareLines asks each line of a file, which is a query or the select list of one. The answers are alike, up to a heading.
// After "-- fail", both refuse. After "-- refused", only PostgreSQL answers. After "-- ambiguous", so does the dialect postgresql.
// A refusal must have the text that follows " -- " in its line.
func compareLines(t *testing.T, path string, postgres *pgtest.Answers, byDialect map[string]*pgconn.PgConn) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	part := "alike"
	for line := range strings.Lines(string(text)) {
		line, remedy, _ := strings.Cut(strings.TrimSpace(line), " -- ")
		if heading, isHeading := strings.CutPrefix(line, "-- "); isHeading {
			part = heading
			continue
		}
		if !strings.HasPrefix(line, "with ") {
			line = "select " + line
		}
		want := pgtest.Ask(t, postgres, line, func(theirs *pgconn.PgConn) []string {
			values, _ := cells(t, theirs, line) // they show a failure
			return values
		})
		for name, ours := range byDialect {
			expected := part
			if part == "ambiguous" {
				expected = map[string]string{ownDialect: "refused", postgresDialect: "alike"}[name]
			}
			got, err := cells(t, ours, line)
			lacksRemedy := err != nil && !strings.Contains(fmt.Sprintf("%#v", err), remedy)
			if outcome := outcomeOf(got, want, err); outcome != expected || lacksRemedy {
				t.Errorf("%s as %s: %s\n here %.40q %.200v\nthere %.40q", outcome, name, line, got[:min(len(got), 12)], err, want[:min(len(want), 12)])
			}
		}
	}
}

func outcomeOf(got, want []string, err error) string {
	switch {
	case err != nil && slices.Equal(got, want):
		return "fail"
	case slices.EqualFunc(got, want, alike):
		return "alike"
	case err != nil:
		return "refused"
	}
	return "differ"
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
