package query

import "context"

// Pinned is one state of all tables, which several statements can read; see Conn.RunAt.
type Pinned struct {
	engine *Engine
	cut    *cut
}

// Pin returns the newest state. The caller releases it.
func (e *Engine) Pin(ctx context.Context) (*Pinned, error) {
	c, err := e.take(ctx)
	if err != nil {
		return nil, err
	}
	return &Pinned{e, c}, nil
}

// Release must be called once. Results that are open go on.
func (p *Pinned) Release() { p.engine.release(p.cut) }

// takeAt is take for a pinned state, or for the newest if p is nil.
func (e *Engine) takeAt(ctx context.Context, p *Pinned) (*cut, error) {
	if p == nil {
		return e.take(ctx)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p.cut.users++
	return p.cut, nil
}
