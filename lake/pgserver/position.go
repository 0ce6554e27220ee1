package pgserver

import (
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/query"
)

// syntaxFailure is a syntax error with its place in a statement as the client has written it.
type syntaxFailure struct {
	*failure
	statement string
	offset    int // in bytes
}

// Unwrap returns the failure.
func (f *syntaxFailure) Unwrap() error { return f.failure }

// withOffset parses a statement again as it was sent, because the engine has met a syntax error in its rewritten text.
func withOffset(ctx context.Context, conn *query.Conn, err error, sent string) error {
	f := failureOf(err)
	if f.code != syntaxError {
		return err
	}
	own, isFound := conn.SyntaxErrorIn(ctx, sent)
	message, _, _ := strings.Cut(own.Message, "\n")
	isSame := message == f.message || dialect.IsRewritten(f.message)
	if !isFound || !isSame {
		return err
	}
	return &syntaxFailure{&failure{code: syntaxError, message: message, hint: f.hint}, sent, own.Offset}
}

// withPosition gives a syntax error its position in a client's text, which may have several statements.
func withPosition(err error, text string) error {
	f, isSyntax := errors.AsType[*syntaxFailure](err)
	if !isSyntax {
		return err
	}
	if before, _, isFound := strings.Cut(text, f.statement); isFound {
		f.position = 1 + utf8.RuneCountInString(before+f.statement[:f.offset])
	}
	return f.failure
}
