package pgserver

import (
	"math"
	"reflect"
	"slices"
	"strconv"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// An SQL cursor is a named portal. It stays open until it is closed or the transaction ends; WITH HOLD outlasts a commit.

// cursor is what a DECLARE says.
type cursor struct {
	name    string
	query   []sqltext.Token
	of      *statement // that query, once it is prepared
	formats []int16
	holds   bool
}

// declare handles DECLARE name … CURSOR … FOR query.
func declare(tokens []sqltext.Token) (*command, error) {
	query := 1 + slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("for") })
	if query < 3 || tokens[0].Name() == "" || query == len(tokens) {
		return nil, &failure{code: syntaxError, message: "DECLARE needs a name, CURSOR FOR, and a query"}
	}
	k := &cursor{name: tokens[0].Name(), query: tokens[query:], holds: tokens[query-3].Is("with") && tokens[query-2].Is("hold")}
	if tokens[1].Is("binary") {
		k.formats = []int16{1}
	}
	return &command{tag: "DECLARE CURSOR", cursor: k}, nil
}

// prepareCursor prepares the query of a DECLARE.
func (c *session) prepareCursor(k *command, parameters []uint32) (_ *statement, err error) {
	errNoQuery := &failure{code: syntaxError, message: "a cursor needs a query"}
	if k.cursor.query[0].Is("declare") {
		return nil, errNoQuery
	}
	if k.cursor.of, err = c.prepare(k.cursor.query, parameters); err != nil {
		return nil, err
	}
	if k.cursor.of.query == nil || k.cursor.of.copy != nil {
		return nil, errNoQuery
	}
	return &statement{command: k, parameters: k.cursor.of.parameters}, nil
}

// openCursor runs a DECLARE.
func (c *session) openCursor(k *cursor, values []*string) error {
	switch {
	case c.state == failed:
		return errFailed
	case c.state == idle && !k.holds:
		return &failure{code: "25P01", message: "a cursor needs a transaction", hint: "Begin one with BEGIN."}
	case c.portals[k.name] != nil:
		return &failure{code: "42P03", message: "cursor " + quoteName(k.name) + " exists already"}
	}
	of, err := c.underPath(k.of)
	if err != nil {
		return err
	}
	p := c.newPortal(of, values, k.formats)
	c.declared++
	p.holds, p.isHeld, p.declared = k.holds, k.holds && c.state == idle, c.declared
	if err := c.open(k.name, p); err != nil {
		return err
	}
	err = c.timed(p.ctx, p.cancel, p.start) // with the state of this moment
	if err != nil {
		c.closePortal(k.name)
	}
	return err
}

// endCursors keeps a transaction's cursors WITH HOLD if it commits, and closes them otherwise.
func (c *session) endCursors(commit bool) {
	for name, p := range c.portals {
		if p.holds && !p.isHeld && !commit {
			c.closePortal(name)
		}
		p.isHeld = p.holds
	}
}

// fetch handles FETCH, which may say how many rows it wants and from where: FETCH FORWARD 100 FROM name. MOVE is a FETCH
// that sends no rows.
func (c *session) fetch(verb string, tokens []sqltext.Token) (*command, error) {
	if len(tokens) == 0 {
		return nil, &failure{code: syntaxError, message: verb + " needs the name of a cursor"}
	}
	if c.state == failed {
		return nil, errFailed
	}
	name := tokens[len(tokens)-1].Name()
	p, err := c.portal(name)
	if err != nil {
		return nil, err
	}
	rows := 1
	for _, t := range tokens[:len(tokens)-1] {
		switch n, err := strconv.ParseUint(t.Text, 10, 31); {
		case err == nil && n > 0:
			rows = int(n)
		case t.Is("all"):
			rows = math.MaxInt32
		case !t.Is("next") && !t.Is("forward") && !t.Is("from") && !t.Is("in"):
			return nil, &failure{code: featureNotSupported, message: "a cursor goes forward only", hint: "Use FETCH n FROM name."}
		}
	}
	k, skips := new(command), verb == "MOVE"
	if !skips {
		k.columns, k.formats = p.columns(), p.formats
	}
	k.fetch = func(formats []int16) error {
		p, err := c.portal(name) // a prepared FETCH outlives its cursor
		if err != nil {
			return err
		}
		if !skips && (!reflect.DeepEqual(p.columns(), k.columns) || !slices.Equal(p.formats, k.formats)) {
			return &failure{code: featureNotSupported, message: "cursor " + quoteName(name) + " has other columns than when FETCH was prepared", hint: "Prepare it again."}
		}
		p.fetchedAs, p.skips = formats, skips
		sent, err := p.fetch(rows)
		p.skips = false
		k.tag = verb + " " + strconv.Itoa(sent)
		return err
	}
	return k, nil
}

// closeCursors handles CLOSE.
func (c *session) closeCursors(tokens []sqltext.Token) (*command, error) {
	if len(tokens) != 1 {
		return nil, &failure{code: syntaxError, message: "CLOSE needs the name of a cursor, or ALL"}
	}
	return &command{tag: "CLOSE CURSOR", run: func() error {
		if tokens[0].Is("all") {
			c.closeEveryPortal()
			return nil
		}
		if _, err := c.portal(tokens[0].Name()); err != nil {
			return err
		}
		c.closePortal(tokens[0].Name())
		return nil
	}}, nil
}
