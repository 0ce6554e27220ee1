package sqlhttp

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/cli/bom"
)

const jsonForm = `{"sql": "select $1", "parameters": ["text"]} with Content-Type: application/json`

// question is a checked request.
type question struct {
	sql        string
	parameters [][]byte // as text; nil for null
	settings   map[string]string
	wantsCSV   bool
	isRaw      bool // CSV has no marks for spreadsheets
	maxRows    int  // if it is not 0, the caller takes a result that is cut
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// isText is false for what PostgreSQL's protocol cannot carry.
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// questionOf takes any body that is not declared as JSON for the statement itself, because curl -d declares a form.
func questionOf(w http.ResponseWriter, r *http.Request) (*question, error) {
	q := &question{settings: map[string]string{"application_name": "http"}, wantsCSV: strings.HasPrefix(r.Header.Get("Accept"), "text/csv")}
	if err := q.readOptions(r.URL.RawQuery); err != nil {
		return nil, err
	}
	body, err := readBody(w, r)
	if err != nil {
		return nil, err
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch {
	case !utf8.Valid(body):
		return nil, invalid("the body is not UTF-8: send it uncompressed")
	case kind == "application/json", bytes.HasPrefix(body, []byte("{")): // no statement begins like that
		err = q.readJSON(body)
	case kind == "application/x-www-form-urlencoded" && mayHaveLostLines(body):
		return nil, invalid("the statement is one line with a -- comment. curl -d @FILE joins lines, so that a comment hides the rest: use --data-binary @FILE, or remove the comment")
	default:
		q.sql = string(body)
	}
	if err == nil && !isText(q.sql) {
		return nil, invalid("the statement has a zero byte")
	}
	return q, err
}

// dashesOrCover matches two dashes, and what may contain them: a text, a name in quotes, or another comment.
var dashesOrCover = regexp.MustCompile(`'[^']*'|"[^"]*"|/\*.*?\*/|--`)

// mayHaveLostLines reports whether a statement is one line that has a comment to its end.
func mayHaveLostLines(statement []byte) bool {
	if bytes.Contains(statement, []byte("\n")) {
		return false
	}
	return slices.Contains(dashesOrCover.FindAllString(string(statement), -1), "--")
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	deadline := http.NewResponseController(w)
	_ = deadline.SetReadDeadline(time.Now().Add(transferWait)) // if it fails, so does the read
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, requestBytesMax))
	if _, isLong := errors.AsType[*http.MaxBytesError](err); isLong {
		return nil, invalid("the request has more than %d KiB", requestBytesMax>>10)
	}
	if err != nil {
		return nil, invalid("the body has not come whole: %v", err)
	}
	_ = deadline.SetReadDeadline(time.Time{}) // or it would cancel a long statement
	return bom.Strip(body), nil
}

// westward matches the offsets that PostgreSQL counts westwards, such as +08:00 and UTC+8. A + in a URL arrives as a space.
var westward = regexp.MustCompile(`(?i)^(([ +-]?\d\d?:|(utc|gmt)[ +-]?)[0:]*[1-9]|[ +-]?0?[1-9]\d?:)`)

// readOptions refuses unknown, empty and repeated ones, so that a misspelled one does not change the answer.
func (q *question) readOptions(rawQuery string) error {
	options, err := url.ParseQuery(rawQuery)
	if err != nil {
		return invalid("the URL's query is malformed: %v", err)
	}
	for name, given := range options {
		value := given[0]
		if len(given) > 1 || value == "" || !isText(value) {
			return invalid("%.40q: give it one value", name)
		}
		switch name {
		case "format":
			if value != "csv" && value != "json" {
				return invalid("format %.40q: use json or csv", value)
			}
			q.wantsCSV = value == "csv"
		case "maxRows":
			q.maxRows, err = strconv.Atoi(value)
			if err != nil || q.maxRows < 1 || q.maxRows > rowsMax {
				return invalid("maxRows %.40q: use 1 to %d", value, rowsMax)
			}
		case "raw":
			if value != "true" && value != "false" {
				return invalid("raw %.40q: use true or false", value)
			}
			q.isRaw = value == "true"
		case "timeZone":
			if westward.MatchString(value) {
				return invalid("timeZone %.40q may be ahead of UTC or behind it: use a name such as Asia/Singapore, or the hours ahead, such as 8 or -5", value)
			}
			q.settings["timezone"] = value
		case "skipClusters":
			q.settings["skip_clusters"] = value
		default:
			return invalid("%.40q is no parameter: use format, raw, maxRows, timeZone or skipClusters, and send the statement as the body", name)
		}
	}
	if q.isRaw && !q.wantsCSV {
		return invalid("raw is for CSV: add format=csv")
	}
	if q.wantsCSV && q.maxRows != 0 {
		return invalid("CSV cannot say that rows are missing: in place of maxRows, write LIMIT in the statement")
	}
	return nil
}

func (q *question) readJSON(body []byte) error {
	var given struct {
		SQL        string `json:"sql"`
		Parameters []any  `json:"parameters"`
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	d.UseNumber() // a number keeps all its digits
	if err := d.Decode(&given); err != nil {
		return invalid("the body: %v: send %s, or only the statement without that header", err, jsonForm)
	}
	if d.More() {
		return invalid("the body goes on after its JSON object")
	}
	q.sql, q.parameters = given.SQL, make([][]byte, len(given.Parameters))
	for i, value := range given.Parameters {
		switch value := value.(type) {
		case nil:
		case string:
			q.parameters[i] = []byte(value)
		case json.Number:
			q.parameters[i] = []byte(value)
		case bool:
			q.parameters[i] = strconv.AppendBool(nil, value)
		default:
			return invalid("parameter $%d: give a text, a number, a boolean or null", i+1)
		}
	}
	return nil
}
