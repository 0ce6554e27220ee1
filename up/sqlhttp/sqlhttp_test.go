package sqlhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// database stands in for the SQL server. The page's browser test calls the real one.
type database struct{ cancels atomic.Int32 }

func (d *database) server() *Server {
	s := New(func() string { return "postgresql://reader:secret@127.0.0.1:1/countinghouse?sslmode=disable" })
	s.dial = func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go d.serve(theirs)
		return ours, nil
	}
	return s
}

// serve knows the statements "rows COUNT BYTES", "echo", "late", "torn", "forever" and "set". Each takes a count and bytes too.
func (d *database) serve(conn net.Conn) {
	defer conn.Close()
	b := pgproto3.NewBackend(conn, conn)
	first, _ := b.ReceiveStartupMessage()
	if _, is := first.(*pgproto3.CancelRequest); is {
		d.cancels.Add(1)
		return
	}
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	b.Send(&pgproto3.AuthenticationOk{})
	b.Send(&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: []byte("abcd")})
	b.Send(ready)
	b.Flush()
	words, row := []string{""}, [][]byte{[]byte("-1"), []byte("=1"), nil}
	for {
		m, err := b.Receive()
		if err != nil {
			return
		}
		switch m := m.(type) {
		case *pgproto3.Parse:
			words = strings.Split(m.Query, " ")
		case *pgproto3.Bind:
			for i, value := range m.Parameters {
				row[i] = append(value[:0:0], value...)
			}
		case *pgproto3.Describe:
			if words[0] == "echo" {
				b.Send(&pgproto3.ParameterDescription{ParameterOIDs: make([]uint32, 3)})
			}
			if words[0] != "set" {
				b.Send(&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{
					{Name: []byte("n"), DataTypeOID: pgtype.NumericOID}, {Name: []byte("@t"), DataTypeOID: pgtype.TextOID}, {Name: []byte("b"), DataTypeOID: pgtype.BoolOID},
				}})
			}
		case *pgproto3.Execute:
			count := 1
			if len(words) == 3 {
				count, _ = strconv.Atoi(words[1])
				size, _ := strconv.Atoi(words[2])
				row[1] = []byte(strings.Repeat("x", size))
			}
			for range count {
				b.Send(&pgproto3.DataRow{Values: row})
			}
			switch words[0] {
			case "torn":
				b.Flush()
				return
			case "select\n\u4e00":
				b.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: "42601", Message: "syntax error", Position: 10})
			case "forever":
				ready = nil
			case "late":
				b.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: "22003", Message: "overflow", Hint: "Round it."})
			default:
				b.Send(&pgproto3.CommandComplete{})
			}
		case *pgproto3.Sync:
			if ready != nil {
				b.Send(ready)
			}
			b.Flush()
		case *pgproto3.Terminate:
			return
		}
	}
}

func post(ctx context.Context, s *Server, query, body string) string {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, Path+"?"+query, strings.NewReader(body)))
	return fmt.Sprint(w.Code, " ", w.Body)
}

func expect(t *testing.T, got, code, part string) {
	t.Helper()
	if !strings.HasPrefix(got, code) || !strings.Contains(got, part) || strings.Contains(got, "secret") {
		t.Errorf("got %.300s, want %s with %s", got, code, part)
	}
}

func TestAResultIsWholeOrSaysWhyNot(t *testing.T) {
	s := new(database).server()
	for _, c := range []struct{ query, body, code, part string }{
		{"", "one", "200", `{"columns":[{"name":"n","type":"numeric"},{"name":"@t","type":"text"},{"name":"b","type":"bool"}],"rows":[` + "\n" + `["-1","=1",null]` + "\n" + `],"truncated":false}`},
		{"format=csv", "one", "200", "n,'@t,b\n-1,'=1,\n"},
		{"format=csv&raw=true", "one", "200", "n,@t,b\n-1,=1,\n"},
		{"format=csv", "rows 1 0", "200", "\n-1,\"\",\n"},
		{"format=csv&raw=true", `{"sql": "echo", "parameters": [null, "a,\"b", null]}`, "200", "\n,\"a,\"\"b\",\n"},
		{"raw=true", "one", "400", "format=csv"},
		{"format=csv&raw=1", "one", "400", "true or false"},
		{"timeZone=%2B08:00", "one", "400", "Asia/Singapore"},
		{"timeZone=+05:30", "one", "400", "Asia/Singapore"},
		{"timeZone=-00:30", "one", "400", "Asia/Singapore"},
		{"timeZone=GMT-5", "one", "400", "Asia/Singapore"},
		{"timeZone=%2B00:00", "one", "200", "rows"},
		{"timeZone=-5", "one", "200", "rows"},
		{"", `{"sql": "echo", "parameters": [18446744073709551615.000000001, "", "t"]}`, "200", `["18446744073709551615.000000001","","true"]`},
		{"", `{"sql": "echo", "parameters": [null, null, null]}`, "200", `[null,null,null]`},
		{"", "rows 0 0", "200", "\"rows\":[\n]"},
		{"maxRows=2", "rows 2 0", "200", `"truncated":false`},
		{"maxRows=2", "rows 3 0", "200", "[\n[\"-1\",\"\",null],\n[\"-1\",\"\",null]\n],\"truncated\":true"},
		{"maxRows=20", "rows 2 9000000", "200", "null]\n],\"truncated\":true"},
		{"", "rows 100001 0", "400", "100000 rows"},
		{"", "rows 2 9000000", "400", "16 MiB"},
		{"", "select\n\u4e00 wrong", "400", "syntax error, in line 2, column 3"},
		{"", "rows 1 17000000", "400", "16 MiB"},
		{"", "late", "400", `overflow (SQLSTATE 22003)\nRound it.`},
		{"", "torn", "503", "before the result"},
		{"", "set", "400", "one query"},
		{"", "echo", "400", "3 parameters"},
		{"", `{"query": "one"}`, "400", "unknown field"},
		{"", `{"sql": "one"} {}`, "400", "goes on"},
		{"", `{"sql": "echo", "parameters": [[1]]}`, "400", "parameter $1"},
		{"", "one\x00two", "400", "zero byte"},
		{"", "\xff", "400", "UTF-8"},
		{"", strings.Repeat(" ", requestBytesMax+1), "400", "256 KiB"},
		{"format=csv&maxRows=1", "one", "400", "LIMIT"},
		{"maxRows=0", "one", "400", "maxRows"},
		{"fromat=csv", "one", "400", "no parameter"},
		{"timeZone=a%00b", "one", "400", "one value"},
	} {
		expect(t, post(t.Context(), s, c.query, c.body), c.code, c.part)
	}
	s.dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") }
	expect(t, post(t.Context(), s, "", "one"), "503", "does not answer")
}

func TestALongCSVComesInPartsAndBreaksOffAtAFailure(t *testing.T) {
	web := httptest.NewServer(new(database).server())
	defer web.Close()
	read := func(sql string) (lines int, err error) {
		response, err := web.Client().Post(web.URL+Path+"?format=csv", "text/plain", strings.NewReader(sql))
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v, %v", sql, response, err)
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return bytes.Count(text, []byte("\n")), err
	}
	if lines, err := read("rows 100001 200"); lines != 100002 || err != nil {
		t.Errorf("%d lines, %v", lines, err)
	}
	for _, sql := range []string{"late 3 9000000", "torn 3 9000000"} {
		if lines, err := read(sql); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: the caller takes %d lines for the whole result: %v", sql, lines, err)
		}
	}
}

func TestLongStatementsAreBoundedAndCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := new(database)
		s, answers := d.server(), make(chan string, callsMax)
		leaving, hangUp := context.WithCancel(t.Context())
		go post(leaving, s, "", "forever")
		for range callsMax - 1 {
			go func() { answers <- post(t.Context(), s, "", "forever") }()
		}
		synctest.Wait()
		expect(t, post(t.Context(), s, "", "one"), "429", "8 statements")
		hangUp()
		synctest.Wait()
		if n := d.cancels.Load(); n != 1 {
			t.Errorf("one caller has hung up, and %d statements are cancelled", n)
		}
		expect(t, post(t.Context(), s, "", "one"), "200", "")
		for range callsMax - 1 {
			expect(t, <-answers, "504", "60 s")
		}
		time.Sleep(time.Minute)
		if n := d.cancels.Load(); n != callsMax {
			t.Errorf("%d statements are cancelled", n)
		}
	})
}
