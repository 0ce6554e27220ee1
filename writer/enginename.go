//go:build linux

package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// engineName is what a writer calls its engine. Both fields may be empty.
type engineName struct{ Name, Former string }

var engineNameForm = regexp.MustCompile(`^[A-Za-z0-9._/-]{0,128}$`)

func checkEngineName(field, name string) error {
	if !engineNameForm.MatchString(name) {
		return fmt.Errorf("%w: %s %.140q: use up to 128 letters, digits and the signs . _ - /", ErrInvalid, field, name)
	}
	return nil
}

// check returns an error unless the names are well formed.
func (n engineName) check() error {
	if n.Former != "" && n.Name == "" {
		return fmt.Errorf("%w: FormerEngine needs Engine, which is the new name", ErrInvalid)
	}
	return errors.Join(checkEngineName("Engine", n.Name), checkEngineName("FormerEngine", n.Former))
}

// matches reports whether a name may be that of the same engine.
func (n engineName) matches(other string) bool {
	return n.Name == "" || other == "" || other == n.Name || other == n.Former
}

func (n engineName) mayFollow(stored string) error {
	if n.matches(stored) {
		return nil
	}
	return fmt.Errorf("%w: it has the records of %q, and this writer is for %q: give each engine a cluster of its own. "+
		"If it is the same engine, use the stored name, or rename it with the option FormerEngine (--former-engine)", ErrOtherEngine, stored, n.Name)
}

// ask returns the name that a cluster has. The error wraps ErrOtherEngine if that is another engine's.
func (n engineName) ask(ctx context.Context, c *client.Client) (stored string, err error) {
	ctx, cancel := context.WithTimeout(ctx, storageWait)
	defer cancel()
	terms, err := catalog.Find(ctx, c, engine.Accounts, 0)
	if err != nil {
		return "", fmt.Errorf("%w: ask for the engine's name: %w", recorder.ErrShards, err)
	}
	return terms.Engine, n.mayFollow(terms.Engine)
}

func (o *Options) engineName() engineName { return engineName{o.Engine, o.FormerEngine} }

// CheckEngine returns an error that wraps ErrOtherEngine if a writer with these options would be refused for its name.
func (o *Options) CheckEngine(ctx context.Context, c *client.Client) error {
	if o.Engine == "" {
		return nil
	}
	_, err := o.engineName().ask(ctx, c)
	return err
}

// askEngineName runs before anybody is fenced. It keeps the answer, because a state file that v0.5 wrote lacks the name.
func (w *Writer) askEngineName(ctx context.Context, c *client.Client, o *Options) (err error) {
	w.engineName.Name, err = o.engineName().ask(ctx, c)
	return cmp.Or(err, o.checkNamed(w.engineName.Name))
}

// checkNamed refuses a writer without a name for the cluster of a named engine.
func (o *Options) checkNamed(stored string) error {
	if o.Engine != "" || !o.IsInEngine || stored == "" {
		return nil
	}
	return fmt.Errorf("%w: it has the records of %q, and this writer has no name: if it is that engine, set the option Engine to %[2]q", ErrOtherEngine, stored)
}

// takeEngineName checks the name again, since the last run may have left it only in the outbox, and stores a new one.
func (w *Writer) takeEngineName(o *Options) error {
	stored := cmp.Or(w.accounts.stated.Engine, w.engineName.Name)
	if err := cmp.Or(o.engineName().mayFollow(stored), o.checkNamed(stored)); err != nil {
		return err
	}
	w.engineName = engineName{cmp.Or(o.Engine, stored), o.FormerEngine}
	w.stateEngineName()
	return nil
}

// stateEngineName writes the name to the catalog, unless it is there. Until the backlog has room,
// only this writer knows the name. The caller holds mu.
func (w *Writer) stateEngineName() {
	if w.accounts.stated.Engine == w.engineName.Name || w.err != nil {
		return
	}
	terms := catalog.Terms{Name: record.AccountStream, Engine: w.engineName.Name}
	w.begin(nil, 0)
	w.stageNotes(w.accounts, terms.Notes(engine.Accounts)...)
	if err := w.commit(w.sequence, w.latest, true); err == nil {
		w.adoptEngineName(terms)
	}
}

// adoptEngineName makes the terms of the account stream a part of each restatement, and of the state file.
func (w *Writer) adoptEngineName(terms catalog.Terms) {
	if terms.Engine == "" {
		return
	}
	if w.accounts.isPlain() {
		w.described = append(w.described, w.accounts)
	}
	w.accounts.stated = terms
}

// Engine returns the name of the cluster's engine, or "" if it has none.
func (w *Writer) Engine() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.engineName.Name
}

// Claim gives a cluster without a name to an engine. It fails if the cluster belongs to another one, or has a name and gets none.
func (w *Writer) Claim(name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if name == "" && engine.IsForImports(w.engineName.Name) {
		return fmt.Errorf("%w: %q is for imported trades: give your engine a cluster of its own", ErrOtherEngine, w.engineName.Name)
	}
	if name == "" && w.engineName.Name != "" {
		return fmt.Errorf("%w: it has the records of %q, and the request names no engine: if it is from that one, set the field engine to %[2]q", ErrOtherEngine, w.engineName.Name)
	}
	if name == "" {
		return nil
	}
	if !w.engineName.matches(name) {
		return fmt.Errorf("%w: it has the records of %q, not of %.140q: check the address, and give each engine a cluster of its own", ErrOtherEngine, w.engineName.Name, name)
	}
	if w.engineName.Name != "" || w.err != nil {
		return w.err
	}
	if err := checkEngineName("engine", name); err != nil {
		return err
	}
	w.engineName.Name = strings.Clone(name) // it may be part of a request's memory
	w.stateEngineName()
	return nil
}
