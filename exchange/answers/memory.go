package answers

import (
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/internal/cow"
	"github.com/countinghouse/countinghouse/record"
)

// Busy is how many of the last Kept answers make a participant busy.
const Busy = Kept / 8

// Memory remembers answers so that a busy participant pushes out only its own, and knows which ids it may have
// forgotten. An account without an owner counts as a participant. Memory depends only on the order of the answers, so a
// replay arrives at the same content. It is not safe for concurrent use. The zero value is empty.
//
// Every answer enters the recent list, and retires Kept answers later. If at that moment another participant is busy
// and its own is not, it moves to the spared list, and retires from there in the same way. In the end, only its
// account's Forgotten tells of it.
type Memory struct {
	// Filtered also keeps a filter of the forgotten ids. It is for requests that do not say whether they are retries.
	Filtered bool

	recent, spared tier
	members        []member                 // by account index
	owners         map[record.Symbol]uint32 // each participant's first account
	busy           int                      // participants
	forgotten      cow.Array[Forgotten]     // by account index; accounts past the end have lost nothing
	filter         filter
}

type member struct {
	highest uint64 // no remembered id of the account is higher
	owner   uint32 // index of its participant's first account
	recent  uint32 // in a first account: the participant's number of the last Kept answers
}

// Forgotten sums up an account's retired answers. It is zero if there are none.
type Forgotten struct {
	Low, High uint64 // bounds of their ids
	GlobalSeq uint64 // of the newest
	Rising    uint64 // how many of the last ones each had the highest id so far
}

// tier is a List with a stub for each of its last Kept answers.
type tier struct {
	List
	stubs []stub // by position in a generation
}

// stub is what it takes to retire an answer. Reading the answer itself would cost every request two cache lines.
type stub struct {
	id, globalSeq uint64
	account       uint32 // index
	used          bool
}

// swap stores the stub of the answer that was just added, and returns that of the one Kept answers before it.
func (t *tier) swap(s stub) (retired stub) {
	if len(t.stubs) < Kept {
		if len(t.stubs) == Kept/16 { // later appends would copy megabytes, again and again
			t.stubs = append(make([]stub, 0, Kept), t.stubs...)
		}
		t.stubs = append(t.stubs, s)
		return stub{}
	}
	at := &t.stubs[t.young.count-1]
	retired, *at = *at, s
	return retired
}

// Open adds an account with the next index. participant is zero if it has no owner.
func (m *Memory) Open(participant record.Symbol) {
	owner, known := m.owners[participant]
	if !known {
		owner = uint32(len(m.members))
	}
	if !known && participant != (record.Symbol{}) {
		if m.owners == nil {
			m.owners = make(map[record.Symbol]uint32)
		}
		m.owners[participant] = owner
	}
	m.members = append(m.members, member{owner: owner})
}

// Recent returns the recent list, for its TermsOf and Chunks.
func (m *Memory) Recent() *List { return &m.recent.List }

// Find returns the answer to a request of the account with index i, nil if there is none. Most clients count their ids
// up, so a new id is usually above all earlier ones and needs no search.
func (m *Memory) Find(i uint32, account, id uint64) *Answer {
	if id-1 >= m.members[i].highest { // also for id 0
		return nil
	}
	return m.search(account, id)
}

func (m *Memory) search(account, id uint64) *Answer {
	if found := m.recent.Find(account, id); found != nil {
		return found
	}
	return m.spared.Find(account, id)
}

// Forgot reports whether a request that Find does not know may have been accepted all the same. after is a global
// sequence number that was final before the request was first sent, or 0.
func (m *Memory) Forgot(i uint32, id, after uint64) bool {
	if id == 0 || i >= m.forgotten.Len() {
		return false
	}
	f := m.forgotten.Get(i)
	return f.Low <= id && id <= f.High && (after == 0 || after < f.GlobalSeq) && m.filter.mayHold(i, id)
}

// countedMin is the number of rising ids that random ones practically never reach.
const countedMin = 16

// Counts reports whether the forgotten ids of account i show that it counts its ids up.
func (m *Memory) Counts(i uint32) bool {
	return i < m.forgotten.Len() && m.forgotten.Get(i).Rising >= countedMin
}

// Add is List.Add for the account with index i. It also sets GlobalSeq.
func (m *Memory) Add(i uint32, account, id, globalSeq uint64) *Answer {
	added := m.recent.Add(account, id)
	added.GlobalSeq = globalSeq
	retired := m.count(stub{id, globalSeq, i, true})
	if retired.used && m.busy > 0 && m.members[m.members[retired.account].owner].recent < Busy {
		a := m.recent.old.at(m.recent.young.count - 1)
		*m.spared.Add(a.Account, a.ID) = *a
		retired = m.spared.swap(retired)
	}
	if retired.used {
		m.forget(retired)
	}
	return added
}

// count is tier.swap for the recent list. It keeps the participants' counts.
func (m *Memory) count(s stub) (retired stub) {
	retired = m.recent.swap(s)
	own := &m.members[s.account]
	own.highest = max(own.highest, s.id)
	owner := &m.members[own.owner]
	if owner.recent++; owner.recent == Busy {
		m.busy++
	}
	if retired.used {
		owner = &m.members[m.members[retired.account].owner]
		if owner.recent--; owner.recent == Busy-1 {
			m.busy--
		}
	}
	return retired
}

func (m *Memory) forget(s stub) {
	i := s.account
	if i >= m.forgotten.Len() {
		m.forgotten.Extend(i + 1)
	}
	f := m.forgotten.Edit(i)
	if f.High == 0 || s.id < f.Low {
		f.Low = s.id
	}
	if f.Rising++; s.id <= f.High {
		f.Rising = 0
	}
	f.High, f.GlobalSeq = max(f.High, s.id), max(f.GlobalSeq, s.globalSeq)
	if m.Filtered {
		m.filter.add(i, s.id)
	}
}

// Older is what a Memory holds besides its recent list.
type Older struct {
	Spared    [][]Answer  // oldest first; shared with the exchange, and must not be modified
	Forgotten []Forgotten // by account index, up to the last that is not zero
	Filter    []Block     // none, or FilterBlocks
}

// View reads a Memory, to copy it.
type View struct {
	spared    [][]Answer
	forgotten cow.View[Forgotten]
	filter    cow.View[Block]
}

// View returns a view that is valid until the memory changes.
func (m *Memory) View() View { return View{m.spared.Chunks(), m.forgotten.View, m.filter.View} }

// Share returns a view that later changes do not reach, so another goroutine may read it until Unshare.
func (m *Memory) Share() View { return View{m.spared.Chunks(), m.forgotten.Share(), m.filter.Share()} }

// Unshare says that a view from Share is no longer read.
func (m *Memory) Unshare() {
	m.forgotten.Unshare()
	m.filter.Unshare()
}

// Older returns a copy.
func (v View) Older() Older { return Older{v.spared, v.forgotten.Slice(), v.filter.Slice()} }

// Restore fills a memory that has its accounts and no answers. index finds an account by its id. The memory
// shares the answers, which nobody may modify afterwards.
func (m *Memory) Restore(recent [][]Answer, older *Older, index func(id uint64) (uint32, bool)) error {
	if len(older.Forgotten) > len(m.members) || len(older.Filter) != 0 && len(older.Filter) != FilterBlocks {
		return errors.New("the forgotten ids do not fit the accounts or the filter")
	}
	for _, f := range older.Forgotten {
		m.forgotten.Append(f)
	}
	for _, b := range older.Filter {
		m.filter.Append(b)
	}
	for n, chunk := range slices.Concat(older.Spared, recent) {
		for k := range chunk {
			a := &chunk[k]
			i, ok := index(a.Account)
			switch s := (stub{a.ID, a.GlobalSeq, i, true}); {
			case !ok:
				return fmt.Errorf("an answer to account %d, which is not open", a.Account)
			case n < len(older.Spared):
				m.spared.restore(chunk, k)
				m.spared.swap(s)
				m.members[i].highest = max(m.members[i].highest, a.ID)
			case len(older.Spared)+len(older.Forgotten) > 0 || len(m.recent.stubs) < Kept:
				m.recent.restore(chunk, k)
				m.count(s)
			default: // nothing has retired yet, as in every checkpoint of release f7594b1
				*m.Add(i, a.Account, a.ID, a.GlobalSeq) = *a
			}
		}
	}
	return nil
}
