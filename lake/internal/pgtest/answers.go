// Package pgtest gives tests the answers of PostgreSQL. Most runs take them from a recording, and need no server.
package pgtest

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// Answers answers a test's questions, which must be the same in each run, and in the same order.
// A recording has a line for each: the question's checksum, and the answer as JSON.
type Answers struct {
	path  string
	conn  *pgconn.PgConn // nil in a replay
	lines []string       // in a replay, those that are left; otherwise, those so far
}

const remedy = "run this package's tests named …AnswersAreThoseOfPostgreSQL with -rewrite"

// Replay returns the answers that are recorded in a file.
func Replay(t *testing.T, path string) *Answers {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return &Answers{path: path, lines: strings.Split(strings.TrimSpace(string(text)), "\n")}
}

// Live returns the answers of a new server. When the test ends, they must equal the recording, or with rewrite they replace it.
func Live(t *testing.T, path string, rewrite bool) *Answers {
	a := &Answers{path: path, conn: start(t)}
	t.Cleanup(func() {
		if rewrite {
			if err := os.WriteFile(path, []byte(strings.Join(a.lines, "\n")+"\n"), 0o644); err != nil {
				t.Error(err)
			}
			return
		}
		recorded := Replay(t, path).lines
		for i := range min(len(recorded), len(a.lines)) {
			if recorded[i] != a.lines[i] {
				t.Fatalf("%s:%d is %.200s, but PostgreSQL gives %.200s: %s", path, i+1, recorded[i], a.lines[i], remedy)
			}
		}
		if len(recorded) != len(a.lines) {
			t.Errorf("%s has %d answers for %d questions: %s", path, len(recorded), len(a.lines), remedy)
		}
	})
	return a
}

// Prepare calls f if there is a server, to give it tables or settings.
func (a *Answers) Prepare(f func(*pgconn.PgConn)) {
	if a.conn != nil {
		f(a.conn)
	}
}

// Ask returns what ask gets from the server, or got when it was recorded. The question identifies the answer.
func Ask[T any](t *testing.T, a *Answers, question string, ask func(*pgconn.PgConn) T) (answer T) {
	t.Helper()
	checksum := fmt.Sprintf("%08x ", crc32.ChecksumIEEE([]byte(question)))
	if a.conn != nil {
		answer = ask(a.conn)
		text, err := json.Marshal(answer)
		if err != nil {
			t.Fatal(err)
		}
		a.lines = append(a.lines, checksum+string(text))
		return answer
	}
	if len(a.lines) == 0 || !strings.HasPrefix(a.lines[0], checksum) {
		t.Fatalf("%s has no answer to %.200s: %s", a.path, question, remedy)
	}
	if err := json.Unmarshal([]byte(a.lines[0][len(checksum):]), &answer); err != nil {
		t.Fatal(a.path, err)
	}
	a.lines = a.lines[1:]
	return answer
}
