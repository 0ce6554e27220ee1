package pgserver

import (
	"slices"
	"time"
)

// savepointsMax is how many savepoints a transaction remembers. Some drivers set one before each statement, and release none.
const savepointsMax = 1000

// savepoint holds what a rollback undoes. Nobody writes, so that is the time zone, the undoable settings and later cursors.
type savepoint struct {
	name            string
	zone, lasting   *time.Location
	now, committing undoable
	declared        uint64
}

func (c *session) save(name string) error {
	if c.state == idle {
		return nil
	}
	if len(c.savepoints) == savepointsMax {
		c.savepoints = slices.Delete(c.savepoints, 0, 1)
	}
	s := c.settings
	c.savepoints = append(c.savepoints, savepoint{name, s.zones.now, s.zones.lasting, s.undoable(), s.committing, c.declared})
	return nil
}

// savedAt returns the place of the newest savepoint with a name, or -1. That is no error: it may have been forgotten.
func (c *session) savedAt(name string) int {
	for i, p := range slices.Backward(c.savepoints) {
		if p.name == name {
			return i
		}
	}
	return -1
}

// forget drops a savepoint, and the later ones.
func (c *session) forget(name string) error {
	if i := c.savedAt(name); i >= 0 {
		c.savepoints = c.savepoints[:i]
	}
	return nil
}

func (c *session) rollBackTo(name string) error {
	c.enter(inTransaction, false)
	i := c.savedAt(name)
	if i < 0 {
		return nil
	}
	p, s := c.savepoints[i], c.settings
	c.savepoints = c.savepoints[:i+1]
	s.setZone(p.zone)
	s.restore(p.now)
	s.zones.lasting, s.committing = p.lasting, p.committing
	for name, cursor := range c.portals {
		if cursor.declared > p.declared {
			c.closePortal(name)
		}
	}
	return nil
}
