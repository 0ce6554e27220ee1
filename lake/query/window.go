package query

import (
	"context"
	"crypto/rand"
	"slices"
	"time"
)

// window holds the cuts that a connection sees, and defines over them the tables and views that its statements name.
type window struct {
	engine    *Engine
	exec      func(ctx context.Context, statement string) error                 // runs a statement on the connection
	text      func(ctx context.Context, query, argument string) (string, error) // runs a query whose result is one text
	seen      []*cut                                                            // one for each cluster that the last statement needed
	defined   map[string]*definition                                            // by name
	key       string                                                            // other connections cannot guess it; see keyOf
	zone      *time.Location
	progress  *progress
	recalling *recalling
	outline   *outline // of the common view, once it is needed
}

func (e *Engine) newWindow() window {
	return window{engine: e, key: rand.Text(), zone: e.zone, defined: make(map[string]*definition), progress: new(progress), recalling: new(recalling)}
}

// keyOf returns the key in Engine.readings of what the connection reads of a cut's cluster.
func (w *window) keyOf(c *cut) string { return w.key + c.of.prefix }

// moveTo makes the connection see what a query needs: of a pinned state, or of the newest if that is nil.
func (w *window) moveTo(ctx context.Context, at *Pinned, query string, args ...*string) error {
	if at == nil {
		at = w.engine.pinLater()
		defer at.Release()
	}
	needed, err := w.needed(ctx, at.clusters, query, args)
	if err != nil {
		return err
	}
	cuts, err := at.read(ctx, needed)
	if err != nil {
		return err
	}
	w.see(ctx, cuts)
	return nil
}

// see replaces the cuts that the connection sees.
func (w *window) see(ctx context.Context, cuts []*cut) []*reading {
	w.letGo()
	for _, c := range cuts {
		c.hold()
	}
	w.seen = cuts
	return w.resetReadings(ctx, false)
}

func (w *window) letGo() {
	for _, c := range w.seen {
		w.engine.readings.Delete(w.keyOf(c))
		c.release()
	}
	w.seen = nil
}

func (w *window) close() {
	w.letGo()
	if w.outline != nil {
		w.outline.disconnect()
		w.outline = nil
	}
}

func (w *window) seesRemote() bool {
	return slices.ContainsFunc(w.seen, func(c *cut) bool { return c.of.remote })
}

// show defines the tables, views and macros that a query may name, over the cuts that the connection sees.
func (w *window) show(ctx context.Context, query string) error {
	if w.engine.Clusters != nil {
		return w.showCommon(ctx, query)
	}
	names := wordsOf(query)
	if w.engine.lists(names) {
		names = w.seen[0].names()
	}
	return w.define(ctx, names, w.finder(w.seen...))
}

// runnable returns the text with which a query runs over the cuts that the connection sees, and defines what it names.
func (w *window) runnable(ctx context.Context, query string, args []*string) (string, error) {
	query, err := w.checked(ctx, query, args)
	if err == nil {
		query, err = w.unrounded(ctx, query, args)
	}
	if err != nil {
		return "", err
	}
	return query, w.show(ctx, query)
}
