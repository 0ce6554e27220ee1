package decide

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Layout is a cluster as one of its shards sees it. The specs say where streams belong, and the statuses where they are.
type Layout struct {
	self   *v1.InstrumentShard
	all    []v1.InstrumentShard
	others []*v1.InstrumentShard
	// yielded is self with the spec that is in force, if it was left behind; see InForce.
	yielded *v1.InstrumentShard
	rules   *placement.Rules[*v1.InstrumentShard] // built on demand: most reconciliations resolve no name
}

// NewLayout returns the layout around self. all may contain self and shards of other clusters, and is only read.
func NewLayout(self *v1.InstrumentShard, all []v1.InstrumentShard) *Layout {
	l := &Layout{self: self, all: all, others: make([]*v1.InstrumentShard, 0, len(all))}
	for i := range all {
		if s := &all[i]; s.Name != self.Name && s.Spec.Cluster == self.Spec.Cluster {
			l.others = append(l.others, s)
		}
	}
	changed := yielding(append(l.others[:len(l.others):len(l.others)], self))
	l.all, l.yielded = replaced(all, changed), changed[self.Name]
	for i, s := range l.others {
		l.others[i] = cmp.Or(changed[s.Name], s)
	}
	return l
}

// own returns the shard with the spec that is in force, and its present status.
func (l *Layout) own() *v1.InstrumentShard {
	if l.yielded == nil {
		return l.self
	}
	l.yielded.Status = l.self.Status
	return l.yielded
}

// Shard returns the shard of that name, or nil.
func (l *Layout) Shard(name string) *v1.InstrumentShard {
	return l.find(func(s *v1.InstrumentShard) bool { return s.Name == name })
}

// Accounts returns the shard that has the accounts and the journal, or nil.
func (l *Layout) Accounts() *v1.InstrumentShard {
	return l.find(func(s *v1.InstrumentShard) bool { return slices.Contains(s.Status.Instruments, record.AccountStream) })
}

func (l *Layout) find(is func(*v1.InstrumentShard) bool) *v1.InstrumentShard {
	if is(l.self) {
		return l.self
	}
	if i := slices.IndexFunc(l.others, is); i >= 0 {
		return l.others[i]
	}
	return nil
}

// resolver returns the rules of all specs. If two specs have the same name or pattern, its present owner wins, or else
// the older shard.
func (l *Layout) resolver() *placement.Rules[*v1.InstrumentShard] {
	if l.rules != nil {
		return l.rules
	}
	shards := append(slices.Clone(l.others), l.own())
	slices.SortFunc(shards, func(a, b *v1.InstrumentShard) int {
		if older(a, b) {
			return -1
		}
		return 1
	})
	l.rules = new(placement.Rules[*v1.InstrumentShard])
	for _, s := range shards {
		l.rules.Add(s, within(Streams(s), s.Status.Instruments), within(s.Spec.Patterns, s.Status.Patterns))
	}
	for _, s := range shards {
		l.rules.Add(s, s.Spec.Instruments, s.Spec.Patterns)
	}
	return l.rules
}

// within returns the names in a that are also in b.
func within(a, b []string) []string { return without(a, without(a, b)) }

// Home returns the name of the shard to which the specs give a stream, or "".
func (l *Layout) Home(stream string) string {
	if s, ok := l.resolver().Owner(stream); ok {
		return s.Name
	}
	return ""
}

// Share is a shard's part of the layout, as its status shows it.
type Share struct {
	Instruments, Patterns []string
	Refused               []v1.RefusedInstrument
	Arriving              []v1.ArrivingInstrument
}

// Share returns the shard's part. v is nil if no leader answers.
//
// A moving stream is in its source's share until the move is over, and in its target's from the time that the source
// lists it as moved. So the shard map never lacks it.
func (l *Layout) Share(v *View) Share {
	own, refused := Instruments(l.own(), l.all)
	has := sets.New(own...).Insert(Unreleased(l.own(), v)...)
	if m := l.self.Status.Move; m != nil && !m.Stubs {
		has.Insert(m.Instruments...)
	}
	for _, m := range l.Incoming() {
		if !m.Stubs {
			has.Delete(m.Instruments...).Insert(m.Moved...)
		}
	}
	out := Share{Instruments: sets.List(has)}
	if len(refused) > 0 || len(l.own().Spec.Patterns) > 0 {
		out.Arriving = l.arriving(has)
	}
	for _, a := range out.Arriving {
		has.Insert(a.Name)
	}
	out.Refused = slices.DeleteFunc(refused, func(r v1.RefusedInstrument) bool { return has.Has(r.Name) })
	for _, pattern := range slices.Sorted(slices.Values(l.own().Spec.Patterns)) {
		if owner := l.patternOwner(pattern); owner == l.self {
			out.Patterns = append(out.Patterns, pattern)
		} else if !slices.Contains(l.own().Spec.Instruments, pattern) { // the list's names are unique
			out.Refused = append(out.Refused, v1.RefusedInstrument{Name: pattern, Owner: owner.Name})
		}
	}
	if v == nil { // only the leader knows which streams a former pattern has brought
		out.Patterns = append(out.Patterns, without(l.self.Status.Patterns, l.own().Spec.Patterns)...)
	}
	return out
}

// arriving returns the streams that belong to the shard and are still elsewhere.
func (l *Layout) arriving(has sets.Set[string]) (out []v1.ArrivingInstrument) {
	from := make(map[string]string)
	for _, other := range l.others {
		for _, name := range without(other.Status.Instruments, Streams(other)) {
			if !has.Has(name) && l.Home(name) == l.self.Name {
				from[name] = max(from[name], other.Name)
			}
		}
	}
	for _, name := range sets.List(sets.KeySet(from)) {
		out = append(out, v1.ArrivingInstrument{Name: name, From: from[name]})
	}
	return out
}

// patternOwner returns the shard with the best claim to one of the shard's own patterns.
func (l *Layout) patternOwner(pattern string) *v1.InstrumentShard {
	owner := l.self
	for _, other := range l.others {
		if !slices.Contains(other.Spec.Patterns, pattern) {
			continue
		}
		has, ownerHas := slices.Contains(other.Status.Patterns, pattern), slices.Contains(owner.Status.Patterns, pattern)
		if has && !ownerHas || has == ownerHas && older(other, owner) {
			owner = other
		}
	}
	return owner
}

// Incoming returns the moves of other shards to this one.
func (l *Layout) Incoming() (moves []*v1.MoveStatus) {
	for _, other := range l.others {
		if m := other.Status.Move; m != nil && m.To == l.self.Name {
			moves = append(moves, m)
		}
	}
	return moves
}

// Unnamed groups the streams that the shard's spec does not name by their Home. The key is the shard's own name
// for those that its patterns match, and "" for those that no shard wants.
func (l *Layout) Unnamed(streams []string) map[string][]string {
	homes := make(map[string][]string)
	for _, name := range without(streams, Streams(l.own())) {
		home := l.Home(name)
		homes[home] = append(homes[home], name)
	}
	return homes
}

// Leaving groups the streams that must move by their target. If they are stubs, and the spec is empty, those that no
// shard wants go to the accounts' shard, so that this one can be deleted.
func (l *Layout) Leaving(streams []string, stubs bool) map[string][]string {
	homes := l.Unnamed(streams)
	if stubs && len(homes[""]) > 0 && len(l.own().Spec.Instruments)+len(l.own().Spec.Patterns) == 0 {
		heir := l.Home(record.AccountStream)
		homes[heir] = append(homes[heir], homes[""]...)
	}
	delete(homes, "")
	delete(homes, l.self.Name)
	return homes
}

// Wants reports whether the specs still ask for all of one of the shard's moves.
func (l *Layout) Wants(m *v1.MoveStatus) bool {
	return l.Shard(m.To) != nil && len(l.Leaving(m.Instruments, m.Stubs)[m.To]) == len(m.Instruments)
}

// List is like the function List, but takes off no stream that a pattern keeps here or that has to move. It leaves the
// streams of a move to the move. ended are streams that can be released although a pattern matches them.
func (l *Layout) List(v *View, ended []string) []string {
	if v == nil || Restoring(l.self) && len(l.own().Spec.Patterns) == 0 {
		return List(l.own(), v)
	}
	if Restoring(l.self) { // the restore adds the streams that patterns match
		return sets.List(sets.New(List(l.own(), v)...).Insert(v.Instruments...))
	}
	var moving []string
	for _, m := range l.Incoming() {
		moving = append(moving, without(m.Instruments, m.Moved)...)
	}
	var moved []string
	if m := l.self.Status.Move; m != nil {
		moving, moved = append(moving, m.Instruments...), m.Moved
	}
	names := slices.Concat(without(l.self.Status.Instruments, moving), within(v.Instruments, moving))
	if slices.Sort(names); !slices.Equal(names, v.Instruments) {
		return names
	}
	// Removals come last and alone. A moved name that is still on the list had no records.
	homes := l.Unnamed(without(names, moving))
	return without(names, slices.Concat(moved, homes[""], within(homes[l.self.Name], ended)))
}

// CanMove reports whether a shard can take part in a new move.
func CanMove(s *v1.InstrumentShard) bool {
	return s.DeletionTimestamp.IsZero() && !s.Spec.Paused && !s.Spec.Hibernated && meta.IsStatusConditionTrue(s.Status.Conditions, v1.ConditionAvailable)
}

// MoveRate returns the bytes a second at which streams are copied between two shards, or 0 for the default.
func MoveRate(a, b *v1.InstrumentShard) uint64 {
	x, y := a.Spec.MoveBytesPerSecond, b.Spec.MoveBytesPerSecond
	return uint64(min(cmp.Or(x, y), cmp.Or(y, x)))
}

// Concerns reports whether a change of one shard's spec or share may give another shard something to do.
func Concerns(changed *v1.InstrumentShard) func(other *v1.InstrumentShard) bool {
	changed = withStreams(changed)
	var mentioned placement.Rules[bool]
	mentioned.Add(true, slices.Concat(changed.Spec.Instruments, changed.Status.Instruments), changed.Spec.Patterns)
	mentions := func(name string) bool {
		_, ok := mentioned.Owner(name)
		return ok
	}
	covers := func(pattern string) bool {
		matches := func(name string) bool { return placement.Matches(pattern, name) }
		return slices.ContainsFunc(changed.Status.Instruments, matches) || slices.ContainsFunc(changed.Spec.Instruments, matches) || slices.ContainsFunc(changed.Spec.Patterns, matches)
	}
	movesTo := func(from, to *v1.InstrumentShard) bool {
		return from.Status.Move != nil && from.Status.Move.To == to.Name
	}
	return func(other *v1.InstrumentShard) bool {
		return other.Name != changed.Name && other.Spec.Cluster == changed.Spec.Cluster &&
			(movesTo(changed, other) || movesTo(other, changed) || slices.ContainsFunc(other.Spec.Patterns, covers) ||
				slices.ContainsFunc(other.Spec.Instruments, mentions) || slices.ContainsFunc(other.Status.Instruments, mentions))
	}
}
