package pgserver

import (
	"errors"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/query"
)

// The SQLSTATE codes that the server sends, named as in PostgreSQL's manual.
const (
	plainWarning         = "01000"
	protocolViolation    = "08P01"
	featureNotSupported  = "0A000"
	outOfRange           = "22003"
	invalidValue         = "22023"
	invalidText          = "22P02"
	activeTransaction    = "25001"
	noTransaction        = "25P01"
	readOnlyTransaction  = "25006"
	failedTransaction    = "25P02"
	invalidStatementName = "26000"
	invalidAuthorization = "28000"
	invalidPassword      = "28P01"
	invalidCursorName    = "34000"
	invalidCatalogName   = "3D000"
	syntaxError          = "42601"
	insufficientRight    = "42501"
	undefinedColumn      = "42703"
	undefinedObject      = "42704"
	undefinedFunction    = "42883"
	undefinedTable       = "42P01"
	invalidReference     = "42P10"
	diskFull             = "53100"
	outOfMemory          = "53200"
	tooManyConnections   = "53300"
	limitExceeded        = "54000"
	queryCanceled        = "57014"
	ioError              = "58030"
	internalError        = "XX000"
)

// failure is an error in the form that clients get.
type failure struct {
	code, message, hint string
	position            int // of a character in the client's text, from 1; 0 if it is unknown
}

// Error implements error.
func (f *failure) Error() string {
	if f.hint == "" {
		return f.message
	}
	return f.message + ": " + f.hint
}

var (
	errCanceled = &failure{code: queryCanceled, message: "the statement was canceled"}
	errTimeout  = &failure{
		code: queryCanceled, message: "the statement took longer than statement_timeout allows",
		hint: "Ask for less, for example for a shorter time, or set statement_timeout.",
	}
	errReadOnly = &failure{code: readOnlyTransaction, message: "the exchange's history is only read", hint: query.ErrReadOnly.Error()}
)

// codes maps DuckDB's error messages to SQLSTATE codes. The first match counts.
var codes = []struct{ prefix, contains, code string }{
	{"Parser Error", "", syntaxError},
	{"Catalog Error", "Table with name", undefinedTable},
	{"Catalog Error", "Function with name", undefinedFunction},
	{"Catalog Error", "", undefinedObject},
	{"Binder Error", "Referenced column", undefinedColumn},
	{"Binder Error", "does not have a column", undefinedColumn},
	{"Binder Error", "Referenced table", undefinedTable},
	{"Binder Error", "No function matches", undefinedFunction},
	{"Binder Error", "", invalidReference},
	{"Conversion Error", "", invalidText},
	{"Out of Range Error", "", outOfRange},
	{"Invalid Input Error", "", invalidValue},
	{"Permission Error", "", insufficientRight},
	{"Not implemented Error", "", featureNotSupported},
	{"IO Error", "", ioError},
}

// failureOf converts an error to the form that clients get.
func failureOf(err error) *failure {
	var f *failure
	var database *duckdb.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, query.ErrReadOnly):
		return errReadOnly
	case errors.Is(err, query.ErrLong):
		return &failure{code: limitExceeded, message: query.ErrLong.Error()}
	case errors.Is(err, query.ErrMemory):
		return &failure{code: outOfMemory, message: query.ErrMemory.Error()}
	case errors.Is(err, query.ErrSpill):
		return &failure{code: diskFull, message: query.ErrSpill.Error()}
	case errors.Is(err, query.ErrTooLarge):
		return &failure{code: diskFull, message: err.Error()}
	case errors.Is(err, query.ErrCluster):
		return &failure{code: ioError, message: err.Error()}
	case !errors.As(err, &database):
		return &failure{code: internalError, message: err.Error()}
	}
	f = &failure{code: internalError}
	for _, c := range codes {
		if strings.HasPrefix(database.Msg, c.prefix) && strings.Contains(database.Msg, c.contains) {
			f.code = c.code
			break
		}
	}
	// The first line of the message says what is wrong, the next ones suggest
	// corrections. The part after "LINE" repeats the statement.
	text, _, _ := strings.Cut(database.Msg, "\nLINE ")
	first, rest, _ := strings.Cut(text, "\n")
	if _, after, ok := strings.Cut(first, "Error: "); ok {
		first = after
	}
	f.message, f.hint = first, strings.TrimSpace(rest)
	return f
}

func (f *failure) response(severity string) *pgproto3.ErrorResponse {
	return &pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: f.code, Message: f.message, Hint: f.hint, Position: int32(f.position)}
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
