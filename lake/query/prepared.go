package query

// To describe a statement, DuckDB binds it once, and with parameters several times. Drivers and dashboards send the same
// ones again and again.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// The engine remembers up to preparedMax statements of up to preparedBytesMax each. It begins anew when it has that many.
const (
	preparedMax      = 256
	preparedBytesMax = 8 << 10
)

// preparedStatements holds the results of Conn.prepare.
type preparedStatements struct {
	mu    sync.Mutex
	byKey map[string]*Statement
}

// preparedKey returns all that the description of a statement depends on.
func (c *Conn) preparedKey(ctx context.Context, text string, types []string) string {
	forms := slices.Sorted(maps.Keys(c.known()))
	if c.engine.Clusters == nil {
		forms = []string{c.seen[0].form}
	}
	return fmt.Sprintf("%q %q %q %s %s", forms, types, searchPath(ctx), c.zone, text)
}

// find returns a copy of a statement, or nil.
func (p *preparedStatements) find(key string) *Statement {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.byKey[key]; s != nil {
		return s.clone()
	}
	return nil
}

func (p *preparedStatements) keep(key string, s *Statement) {
	if len(s.text) > preparedBytesMax {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey == nil || len(p.byKey) == preparedMax {
		p.byKey = make(map[string]*Statement)
	}
	p.byKey[key] = s.clone()
}

func (s *Statement) clone() *Statement {
	other := *s
	other.Columns, other.Parameters = slices.Clone(s.Columns), slices.Clone(s.Parameters)
	return &other
}
