package store

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// moveChange is what a step makes of the list.
type moveChange struct {
	index    uint64
	state    *storagepb.MoveState
	identity *storagepb.Identity
	wiped    []record.Symbol // they lose their records and stubs
	added    []record.Symbol // they are on the list afterwards
	released []record.Symbol
	peer     string // where readers find the wiped streams
	// prepare changes streams durably before the list changes, because a replay skips the step once the list has.
	prepare func() error
}

// StepMove applies a step of a move, and returns when it is durable. It is a change of the list, like SetOwned. The leader
// has checked the step against the state step.After; if that has changed, StepMove fails with CODE_UNAVAILABLE. FSM
// goroutine only.
func (s *Shard) StepMove(index uint64, step *storagepb.MoveStep) error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.noteApplied(index)
	if s.listCovers(index) {
		return nil
	}
	c, err := s.planStep(index, step)
	if err != nil {
		return err
	}
	return s.changeList(c)
}

// changeList makes a change durable, and then drops the wiped streams.
func (s *Shard) changeList(c *moveChange) error {
	set, removed, err := s.listAfter(c)
	if err == nil && c.prepare != nil {
		err = s.whenRoom(c.prepare)
	}
	if err != nil {
		return err
	}
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if err := s.writeStateWhenRoom(c.index, set); err != nil {
		return err
	}
	old := s.owned.Swap(set)
	for _, sym := range c.wiped {
		if in := old.bySymbol.get(sym); in != nil {
			in.movedTo.Store(&c.peer)
		}
	}
	set.bySymbol.get(journalStream).wake() // its readers must notice a freeze
	return s.shed(removed, true)
}

// whenRoom calls write until the disk has room: a committed entry must take effect.
func (s *Shard) whenRoom(write func() error) error {
	for {
		err := write()
		if !noRoom(err) {
			return err
		}
		if !s.work.pause(s.opts.FullDiskRetry) {
			return fmt.Errorf("store %s: %w: %w", s.dir, ErrInterrupted, err)
		}
	}
}

func (s *Shard) planStep(index uint64, step *storagepb.MoveStep) (*moveChange, error) {
	c := &moveChange{index: index, identity: s.Identity(), state: proto.CloneOf(cmp.Or(s.Moves(), new(storagepb.MoveState)))}
	if step.After != c.state.Index || !s.planLeaving(c, step) && !s.planArriving(c, step) {
		return nil, rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the move has changed meanwhile: call again")
	}
	c.state.Index = index
	return c, nil
}

// planLeaving reports whether step is one that a source can take now.
func (s *Shard) planLeaving(c *moveChange, step *storagepb.MoveStep) bool {
	switch m, action := c.state.Leaving, step.Action; {
	case m == nil && action == storagepb.MoveAction_MOVE_ACTION_OFFER:
		c.state.Leaving = step.Move
	case m == nil:
		return false
	case action == storagepb.MoveAction_MOVE_ACTION_FREEZE && !m.Switched():
		m.SwitchedAt, m.Through = c.index, step.Handover.GetThrough()
	case action == storagepb.MoveAction_MOVE_ACTION_DROP:
		c.depart(m)
		c.state.NoteDropped(step.Move)
	case action == storagepb.MoveAction_MOVE_ACTION_WITHDRAW:
		if c.state.Leaving = nil; m.Switched() {
			c.prepare = func() error { return s.thaw(c.index, streamsOf(m.Streams...)) }
		}
	default:
		return false
	}
	return true
}

func (c *moveChange) depart(m *storagepb.Move) {
	st := c.state
	st.Leaving, c.wiped, c.peer = nil, streamsOf(m.Streams...), m.Peer.GetShard()
	for _, name := range m.Streams {
		if delete(st.ArrivedAt, name); name == record.AccountStream {
			st.Journal = nil
		}
	}
	i := slices.IndexFunc(st.Departed, func(f *storagepb.Forward) bool { return f.Peer.GetShard() == c.peer })
	if i < 0 {
		i, st.Departed = len(st.Departed), append(st.Departed, new(storagepb.Forward))
	}
	st.Departed[i].Peer, st.Departed[i].Streams = m.Peer, append(st.Departed[i].Streams, m.Streams...)
}

// thaw makes frozen streams durable as of index. Otherwise a replay would apply the entries that they have refused.
func (s *Shard) thaw(index uint64, syms []record.Symbol) error {
	for _, sym := range syms {
		if in := s.owned.Load().bySymbol.get(sym); in != nil {
			in.change(index, func(*view) {})
		}
	}
	return s.Flush()
}

// change publishes a changed copy of the view, unless the entry at index is a replay.
func (in *instrument) change(index uint64, edit func(*view)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if v := *in.view.Load(); index > v.index {
		edit(&v)
		v.index = index
		in.publish(&v)
	}
}

// planArriving reports whether step is one that a target can take now.
func (s *Shard) planArriving(c *moveChange, step *storagepb.MoveStep) bool {
	m := c.state.Arriving
	c.peer = cmp.Or(m, step.Move).GetPeer().GetShard()
	switch action := step.Action; {
	case action == storagepb.MoveAction_MOVE_ACTION_ACCEPT:
		if c.state.Arriving = step.Move; m == nil && !step.Move.Switched() {
			c.added = streamsOf(step.Move.GetStreams()...)
			c.wiped = c.added
		}
	case m == nil:
		return false
	case action == storagepb.MoveAction_MOVE_ACTION_CLOSE:
		if c.state.Arriving = nil; !m.Switched() {
			c.wiped = streamsOf(m.Streams...)
		}
	case m.Switched():
		return false
	case action == storagepb.MoveAction_MOVE_ACTION_RESTART:
		c.added = slices.DeleteFunc(streamsOf(m.Streams...), func(sym record.Symbol) bool { return !slices.Contains(step.Streams, sym.String()) })
		c.wiped = c.added
	case action == storagepb.MoveAction_MOVE_ACTION_TAKE_OVER:
		s.planTakeOver(c, step)
	default:
		return false
	}
	return true
}

func (s *Shard) planTakeOver(c *moveChange, step *storagepb.MoveStep) {
	st, h, set := c.state, step.Handover, s.owned.Load()
	st.Arriving.SwitchedAt, st.Arriving.CalledOff, st.LastArrival = c.index, false, c.index
	st.Departed, st.LastId = without(st.Departed, st.Arriving.Streams), st.Arriving.Id
	if st.ArrivedAt == nil {
		st.ArrivedAt = make(map[string]uint64)
	}
	for _, name := range st.Arriving.Streams {
		if st.ArrivedAt[name] = c.index; name == record.AccountStream {
			st.Journal = &storagepb.JournalArrival{Seq: set.bySymbol.get(journalStream).view.Load().lastSeq, Timeline: step.Timeline, Open: h.GetJournalOpen()}
		}
	}
	c.identity = s.inherit(c.index, st.Arriving, h.GetIdentity())
	c.released = slices.DeleteFunc(streamsOf(h.GetReleased()...), func(sym record.Symbol) bool { return !set.moves.arriving[sym] })
	// The shard's sender has passed these streams by, and must go back for their later records.
	c.prepare = func() error {
		mark := set.bySymbol.get(record.Symbol(Delivered))
		mark.change(c.index, func(v *view) {
			if h.GetThrough() < v.lastGlobalSeq || v.epoch == 0 && len(set.served()) == 0 {
				v.lastGlobalSeq = h.GetThrough()
			}
		})
		if c.identity.GetLakeIndex() == c.index { // see AdmitLake
			return s.Flush()
		}
		return s.flushInstrument(mark)
	}
}

// listAfter returns the list after a change, and the instruments that are no longer part of it.
func (s *Shard) listAfter(c *moveChange) (set *ownedSet, removed []*instrument, err error) {
	old := s.owned.Load()
	kept, wiped := maps.Collect(old.bySymbol.all()), make(map[record.Symbol]bool, len(c.wiped))
	var stubs []*sharddir.Manifest
	for _, sym := range c.released {
		stub, err := s.stubOf(kept[sym], c.index)
		if err != nil {
			return nil, nil, err
		}
		if stub != nil {
			stubs = append(stubs, stub)
		}
	}
	for _, sym := range slices.Concat(c.wiped, c.released) {
		if wiped[sym] = true; kept[sym] != nil {
			removed = append(removed, kept[sym])
			delete(kept, sym)
		}
	}
	for _, sym := range slices.Concat(c.added, reserved[:]) {
		if kept[sym] == nil {
			kept[sym] = s.enlist(sym, c.index, nil)
		}
	}
	set = &ownedSet{bySymbol: newLayered[record.Symbol](len(kept))}
	for _, sym := range slices.SortedFunc(maps.Keys(kept), record.Symbol.Compare) {
		set.add(kept[sym])
	}
	if n := len(set.listed); n > max(sharddir.InstrumentsMax, len(old.listed)) { // with delisted ones, the list may be longer already
		return nil, nil, rpcerr.New(storagepb.Code_CODE_INVALID, "%d instruments; a shard owns at most %d, use more shards", n, sharddir.InstrumentsMax)
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(c.state)
	if err == nil {
		set.moves, err = parseMoves(encoded)
	}
	if err == nil {
		set.identity, err = encodeIdentity(c.identity)
	}
	if err != nil {
		return nil, nil, err
	}
	others := slices.DeleteFunc(slices.Clone(old.stubs), func(m *sharddir.Manifest) bool { return wiped[m.Instrument] })
	return set, removed, set.setStubs(others.With(stubs))
}
