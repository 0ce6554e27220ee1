package store

import (
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var accountStream = record.MustSymbol(record.AccountStream)

// withAccounts are the reserved streams that move with the accounts.
var withAccounts = []record.Symbol{journalStream, record.Symbol(Exported), record.Symbol(Published)}

// moves is a storagepb.MoveState with its streams indexed. It is part of the list, and never changes once it is
// published. The zero value is that of a shard that has taken part in no move.
type moves struct {
	state     *storagepb.MoveState
	encoded   []byte
	leaving   map[record.Symbol]bool
	arriving  map[record.Symbol]bool   // on the list, but not taken over yet
	elsewhere map[record.Symbol]string // the shard of each stream that is arriving or has departed
	arrivedAt map[record.Symbol]uint64
}

// streamsOf returns the streams that move under these names. The names were checked before they entered the log.
func streamsOf(names ...string) (syms []record.Symbol) {
	for _, name := range names {
		var sym record.Symbol
		copy(sym[:], name)
		if syms = append(syms, sym); sym == accountStream {
			syms = append(syms, withAccounts...)
		}
	}
	return syms
}

func parseMoves(encoded []byte) (moves, error) {
	if len(encoded) == 0 {
		return moves{}, nil
	}
	m := moves{
		state: new(storagepb.MoveState), encoded: encoded, leaving: make(map[record.Symbol]bool), arriving: make(map[record.Symbol]bool),
		elsewhere: make(map[record.Symbol]string), arrivedAt: make(map[record.Symbol]uint64),
	}
	if err := proto.Unmarshal(encoded, m.state); err != nil {
		return moves{}, fmt.Errorf("moves: %w: %w", record.ErrCorrupt, err)
	}
	for _, f := range m.state.Departed {
		for _, sym := range streamsOf(f.Streams...) {
			m.elsewhere[sym] = f.Peer.GetShard()
		}
	}
	for _, sym := range streamsOf(m.state.Leaving.GetStreams()...) {
		m.leaving[sym] = true
	}
	if a := m.state.Arriving; !a.Switched() {
		for _, sym := range streamsOf(a.GetStreams()...) {
			m.arriving[sym], m.elsewhere[sym] = true, a.Peer.GetShard()
		}
	}
	for name, index := range m.state.ArrivedAt {
		for _, sym := range streamsOf(name) {
			m.arrivedAt[sym] = index
		}
	}
	return m, nil
}

// Moves returns what the shard stores about moves, or nil. The caller must not change it.
func (s *Shard) Moves() *storagepb.MoveState { return s.owned.Load().moves.state }

func errElsewhere(sym record.Symbol, shard string) error {
	e := rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "instrument %s is in shard %s, or on its way there; ask that shard", sym, shard)
	e.Instrument, e.Where = sym.String(), shard
	return e
}

// checkHere fails with CODE_NOT_OWNER for a stream that is arriving or has departed.
func (m *moves) checkHere(sym record.Symbol) error {
	if shard, is := m.elsewhere[sym]; is {
		return errElsewhere(sym, shard)
	}
	return nil
}

// checkWrite fails with CODE_NOT_OWNER unless the stream was this shard's at a Raft index. It compares indexes, because
// in a replay the list is ahead of the entries.
func (m *moves) checkWrite(index uint64, sym record.Symbol) error {
	switch {
	case m.state == nil:
		return nil
	case m.frozen(sym) && index > m.state.Leaving.SwitchedAt:
		return errElsewhere(sym, m.state.Leaving.Peer.GetShard())
	case index < m.arrivedAt[sym]:
		return rpcerr.ErrNotOwner
	}
	return m.checkHere(sym)
}

func (m *moves) frozen(sym record.Symbol) bool { return m.leaving[sym] && m.state.Leaving.Switched() }

// switching reports whether another shard may list the stream too.
func (m *moves) switching(sym record.Symbol) bool {
	a := m.state.GetArriving()
	return m.frozen(sym) || a.Switched() && m.arrivedAt[sym] == a.SwitchedAt
}

// findToWrite is find for the entry at a Raft index.
func (s *Shard) findToWrite(index uint64, sym record.Symbol) (*instrument, error) {
	if err := s.owned.Load().moves.checkWrite(index, sym); err != nil {
		return nil, err
	}
	return s.find(sym)
}

// CheckHere fails with CODE_NOT_OWNER for a stream that has moved away, or has not arrived yet.
func (s *Shard) CheckHere(sym record.Symbol) error { return s.owned.Load().moves.checkHere(sym) }

// CheckJournalHere fails with CODE_NOT_OWNER if another shard may have the journal. That includes a frozen journal: the
// target may have a later writer already.
func (s *Shard) CheckJournalHere() error {
	set := s.owned.Load()
	if err := set.moves.checkWrite(math.MaxUint64, accountStream); err != nil || !set.hasReserved() || set.hasJournal() {
		return err
	}
	_, err := s.find(accountStream)
	return err
}

// HasJournal reports whether the shard has a journal with frames, frozen or not.
func (s *Shard) HasJournal() bool { return s.owned.Load().hasJournal() }

func (o *ownedSet) hasJournal() bool {
	in := o.bySymbol.get(journalStream)
	return in != nil && !o.moves.arriving[journalStream] && in.view.Load().lastSeq > 0
}

// served returns the listed instruments that readers see.
func (o *ownedSet) served() []*instrument {
	if len(o.moves.arriving) == 0 {
		return o.listed
	}
	return slices.DeleteFunc(slices.Clone(o.listed), func(in *instrument) bool { return o.moves.arriving[in.sym] })
}

// respectMoves corrects a list that may be older or newer than a move. Moving streams stay, and departed ones do not return.
func (o *ownedSet) respectMoves(wanted []record.Symbol) []record.Symbol {
	if o.moves.state == nil {
		return wanted
	}
	wanted = slices.DeleteFunc(wanted, func(sym record.Symbol) bool { return o.moves.elsewhere[sym] != "" })
	for _, in := range o.listed {
		if o.moves.leaving[in.sym] || o.moves.arriving[in.sym] || o.moves.switching(in.sym) || in.sym == accountStream && o.moves.arrivedAt[in.sym] != 0 {
			wanted = append(wanted, in.sym)
		}
	}
	return wanted
}

// Holds reports whether a stream has a history in this shard.
func (s *Shard) Holds(sym record.Symbol) bool { return s.owned.Load().holds(sym) }

// HoldsAny reports whether any stream has a history in this shard.
func (s *Shard) HoldsAny() bool {
	set := s.owned.Load()
	return len(set.stubs) > 0 || slices.ContainsFunc(set.listed, func(in *instrument) bool { return set.holds(in.sym) })
}

func (o *ownedSet) holds(sym record.Symbol) bool {
	if in := o.bySymbol.get(sym); in != nil {
		return !o.moves.arriving[sym] && (in.view.Load().lastSeq > 0 || sym == accountStream && o.hasJournal())
	}
	return o.stubs.Find(sym) != nil
}

// Holdings says which streams the shard has, and where others went.
func (s *Shard) Holdings() *storagepb.ShardHoldings {
	set := s.owned.Load()
	h := &storagepb.ShardHoldings{Index: set.moves.state.GetIndex(), Elsewhere: Elsewhere(set.moves.state)}
	note := func(sym record.Symbol, held bool) {
		if set.moves.frozen(sym) {
			h.Frozen = append(h.Frozen, sym.String())
		} else if held {
			h.Held = append(h.Held, sym.String())
		}
	}
	for _, in := range set.listed {
		note(in.sym, set.holds(in.sym))
	}
	for _, stub := range set.stubs {
		if set.bySymbol.get(stub.Instrument) == nil {
			note(stub.Instrument, true)
		}
	}
	return h
}

// Elsewhere returns the streams that have moved away, or have not arrived yet.
func Elsewhere(state *storagepb.MoveState) []*storagepb.Forward {
	a := state.GetArriving()
	if a == nil || a.Switched() {
		return state.GetDeparted()
	}
	return append(without(state.Departed, a.Streams), &storagepb.Forward{Peer: a.Peer, Streams: a.Streams})
}

// without returns a copy of forwards without some sorted names.
func without(forwards []*storagepb.Forward, names []string) (rest []*storagepb.Forward) {
	for _, f := range forwards {
		streams := slices.DeleteFunc(slices.Clone(f.Streams), func(name string) bool {
			_, found := slices.BinarySearch(names, name)
			return found
		})
		if len(streams) > 0 {
			rest = append(rest, &storagepb.Forward{Peer: f.Peer, Streams: streams})
		}
	}
	return rest
}
