package pgserver

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/query"
)

// testRecordings replays messages recorded from real clients, and compares the answers. In a recording, a line that begins with >
// is a client message, and one with < a server message, both as JSON.
func testRecordings(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	files, err := filepath.Glob("testdata/*.wire")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".wire"), func(t *testing.T) {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			client := pgproto3.NewFrontend(conn, conn)
			var out []string
			for line := range strings.Lines(string(b)) {
				line = strings.TrimSuffix(line, "\n")
				if strings.HasPrefix(line, "< ") {
					continue
				}
				out = append(out, line)
				if text, is := strings.CutPrefix(line, "> "); is {
					out = append(out, say(t, client, text)...)
				}
			}
			got := strings.Join(out, "\n") + "\n"
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			want := strings.Split(string(b), "\n")
			for i, line := range strings.Split(got, "\n") {
				if i >= len(want) || line != want[i] {
					t.Fatalf("line %d is now\n%s\n-rewrite writes all answers", i+1, line)
				}
			}
			if got != string(b) {
				t.Error("there are fewer answers")
			}
		})
	}
}

// say sends a message. If a client would wait for answers after it, say returns them.
func say(t *testing.T, client *pgproto3.Frontend, text string) (answers []string) {
	t.Helper()
	var kind struct{ Type string }
	if err := json.Unmarshal([]byte(text), &kind); err != nil {
		t.Fatal(err)
	}
	messages := map[string]pgproto3.FrontendMessage{
		"StartupMessage": &pgproto3.StartupMessage{}, "Query": &pgproto3.Query{}, "Parse": &pgproto3.Parse{}, "Bind": &pgproto3.Bind{},
		"Describe": &pgproto3.Describe{}, "Execute": &pgproto3.Execute{}, "Close": &pgproto3.Close{}, "Sync": &pgproto3.Sync{}, "Terminate": &pgproto3.Terminate{},
	}
	m := messages[kind.Type]
	if m == nil {
		t.Fatalf("a message of type %q", kind.Type)
	}
	if err := json.Unmarshal([]byte(text), m); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	client.Send(m)
	switch kind.Type {
	case "StartupMessage", "Query", "Sync":
	default:
		return nil
	}
	if err := client.Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		answer, err := client.Receive()
		if err != nil {
			t.Fatalf("after %s: %v", text, err)
		}
		if _, secret := answer.(*pgproto3.BackendKeyData); secret {
			continue
		}
		b, err := json.Marshal(answer)
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, fmt.Sprintf("< %s", b))
		if _, done := answer.(*pgproto3.ReadyForQuery); done {
			return answers
		}
	}
}
