package pgserver

import "slices"

// savepointsMax is how many savepoints a transaction remembers. Some drivers set one before each statement, and release none.
const savepointsMax = 1000

// savepoint holds what a rollback undoes. Nobody writes, so that is the settings and later cursors.
type savepoint struct {
	name         string
	now, lasting snapshot
	declared     uint64
}

var errNoTransaction = &failure{code: noTransaction, message: "this statement needs a transaction", hint: "Begin one with BEGIN."}

func (c *session) save(name string) error {
	if c.state == idle {
		return errNoTransaction
	}
	if len(c.savepoints) == savepointsMax { // the oldest are likely the application's own
		c.savepoints = slices.Delete(c.savepoints, savepointsMax/2, savepointsMax/2+1)
	}
	c.savepoints = append(c.savepoints, savepoint{name, c.settings.snapshot, c.settings.lasting, c.declared})
	return nil
}

// savedAt returns the place of the newest savepoint with a name.
func (c *session) savedAt(name string) (int, error) {
	if c.state == idle {
		return 0, errNoTransaction
	}
	for i, p := range slices.Backward(c.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, &failure{code: "3B001", message: "there is no savepoint " + quoteName(name)}
}

// forget drops a savepoint, and the later ones.
func (c *session) forget(name string) error {
	i, err := c.savedAt(name)
	if err == nil {
		c.savepoints = c.savepoints[:i]
	}
	return err
}

func (c *session) rollBackTo(name string) error {
	i, err := c.savedAt(name)
	if err != nil {
		return err
	}
	c.enter(inTransaction, false)
	p := c.savepoints[i]
	c.savepoints = c.savepoints[:i+1]
	c.settings.restore(p.now)
	c.settings.lasting = p.lasting
	for name, cursor := range c.portals {
		if cursor.declared > p.declared {
			c.closePortal(name)
		}
	}
	return nil
}
