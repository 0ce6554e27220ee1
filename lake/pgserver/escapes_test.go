package pgserver

import (
	"testing"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

func TestATextWithEscapesIsRead(t *testing.T) {
	for literal, want := range map[string]string{
		`E'{"a \\"b\\", c\\\\"}'`: `{"a \"b\", c\\"}`,
		`e'it''s \'so\'\n'`:       "it's 'so'\n",
		`E'\x41\102\u00e4\v'`:     "ABäv",
		`'a\n''b'`:                `a\n'b`,
	} {
		if got := plain(sqltext.Tokens(literal)[0]); got != want {
			t.Errorf("%s is %q, want %q", literal, got, want)
		}
	}
}
