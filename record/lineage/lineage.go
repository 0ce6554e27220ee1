// Package lineage names histories, and tells which records two of them share.
package lineage

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Name is a history's random id, followed by the id of each branch that leads to it:
//
//	9c1f03aa5be27d40@0/52e8b7c41d0a6f93@1200
//
// A branch shares the records up to the number after its @ with its parent. After the first id stands the number of
// records that the history had when it got its name. The empty name is that of everything that earlier releases stored.
type Name string

// BranchesMax bounds the ids of a name, which travels with every call.
const BranchesMax = 128

// All is what a history shares with itself.
const All = math.MaxUint64

// New names a history that has so many records already.
func New(random, records uint64) Name { return Name(fmt.Sprintf("%016x@%d", random, records)) }

// Branch names a history that shares n's records up to fork, and abandons the later ones.
func (n Name) Branch(random, fork uint64) (Name, error) {
	if n == "" {
		return New(random, fork), nil
	}
	return FromText(string(n + "/" + New(random, fork)))
}

// FromText checks a name from outside. It takes the empty name.
func FromText(text string) (Name, error) {
	parts := Name(text).parts()
	if len(parts) > BranchesMax {
		return "", fmt.Errorf("a history may have %d branches, and this one has %d", BranchesMax, len(parts))
	}
	for _, part := range parts {
		id, _, _ := strings.Cut(part, "@")
		if random, err := strconv.ParseUint(id, 16, 64); err != nil || New(random, forkOf(part)) != Name(part) {
			return "", fmt.Errorf("%.80q is not the name of a history", text)
		}
	}
	return Name(text), nil
}

func (n Name) parts() []string {
	if n == "" {
		return nil
	}
	return strings.Split(string(n), "/")
}

func forkOf(part string) uint64 {
	_, number, _ := strings.Cut(part, "@")
	fork, _ := strconv.ParseUint(number, 10, 64) // FromText refuses such a name
	return fork
}

// Root returns the history from which n has branched first, or n.
func (n Name) Root() Name {
	root, _, _ := strings.Cut(string(n), "/")
	return Name(root)
}

// ID returns the id of the last branch, for people.
func (n Name) ID() string {
	if n == "" {
		return "(unnamed)"
	}
	id, _, _ := strings.Cut(string(n[strings.LastIndexByte(string(n), '/')+1:]), "@")
	return id
}

// NamedAfter returns how many records the history had when it got its name.
func (n Name) NamedAfter() uint64 { return forkOf(string(n.Root())) }

// Continues reports whether n is the named history earlier, or a branch of it.
func (n Name) Continues(earlier Name) bool {
	return earlier != "" && (n == earlier || strings.HasPrefix(string(n), string(earlier)+"/"))
}

// Shared returns the position up to which two named histories have the same records.
func (n Name) Shared(other Name) uint64 {
	if n == other {
		return All
	}
	if n.Root() != other.Root() {
		return 0
	}
	a, b := n.parts(), other.parts()
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	shared := uint64(All)
	for _, part := range append(a, b...) { // a later branch may fork before its parent did
		shared = min(shared, forkOf(part))
	}
	return shared
}

// Check returns a *ForeignError if a part that has records up to a position belongs to another history than n, or to
// another branch beyond the fork. If either has no name it returns nil, which proves nothing.
func (n Name) Check(part string, found Name, position uint64) error {
	if n == "" || found == "" || n.Root() == found.Root() && position <= n.Shared(found) {
		return nil
	}
	return &ForeignError{Part: part, Own: n, Found: found}
}

// Advice says what to do about a shard of another history than the journal's. That shard is the wrong one only if a
// third shard agrees with the journal.
func Advice(thirdAgrees bool) string {
	if thirdAgrees {
		return "give it this venue's volumes, or restore it onto empty ones"
	}
	return "but no other shard confirms the journal, so it may be the journal's shard that has the wrong volumes. " +
		"Change neither until you know: an exchange that has traded names the right history in its log, and in the file \"history\" of its outbox"
}

// ErrForeign is what a ForeignError wraps.
var ErrForeign = errors.New("it belongs to another history")

// ForeignError reports a part of another history. Callers add the remedy.
type ForeignError struct {
	Part       string // such as "shard s1"
	Own, Found Name
}

func (e *ForeignError) Error() string {
	text := fmt.Sprintf("%s is foreign: it belongs to history %s, and this venue's is %s", e.Part, e.Found.ID(), e.Own.ID())
	if e.Own != e.Found && e.Own.Root() == e.Found.Root() {
		text += fmt.Sprintf(" (the two part after record %d)", e.Own.Shared(e.Found))
	}
	return text
}

func (e *ForeignError) Unwrap() error { return ErrForeign }
