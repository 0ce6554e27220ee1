package answers

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/internal/cow"
	"github.com/countinghouse/countinghouse/internal/prefetch"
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

// tier is a List that knows the account indexes of its last Kept answers.
type tier struct {
	List
	accounts []uint32 // by position in a generation
}

// add is List.Add for account i. retired is the answer that was added Kept answers before, or nil; of is its account.
func (t *tier) add(i uint32, account, id uint64) (added, retired *Answer, of uint32) {
	added = t.Add(account, id)
	if t.old.count == 0 {
		t.accounts = append(t.accounts, i)
		return added, nil, 0
	}
	at := t.young.count - 1
	of, t.accounts[at] = t.accounts[at], i
	soon := t.old.at((at + answersQueued) % Kept)
	prefetch.Lines(unsafe.Pointer(&soon.ID), unsafe.Pointer(&soon.GlobalSeq), unsafe.Pointer(&soon.Terms), unsafe.Pointer(&t.accounts[(at+answersQueued)%Kept]))
	return added, t.old.at(at), of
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

// Add is List.Add for the account with index i.
func (m *Memory) Add(i uint32, account, id uint64) *Answer {
	added, retired, of := m.addRecent(i, account, id)
	if retired != nil && m.busy > 0 && m.members[m.members[of].owner].recent < Busy {
		spared, older, olderOf := m.spared.add(of, retired.Account, retired.ID)
		*spared = *retired
		retired, of = older, olderOf
	}
	if retired != nil {
		m.forget(of, retired)
	}
	return added
}

// addRecent is tier.add for the recent list. It keeps the counts.
func (m *Memory) addRecent(i uint32, account, id uint64) (added, retired *Answer, of uint32) {
	added, retired, of = m.recent.add(i, account, id)
	own := &m.members[i]
	own.highest = max(own.highest, id)
	owner := &m.members[own.owner]
	if owner.recent++; owner.recent == Busy {
		m.busy++
	}
	if retired != nil {
		owner = &m.members[m.members[of].owner]
		if owner.recent--; owner.recent == Busy-1 {
			m.busy--
		}
	}
	return added, retired, of
}

func (m *Memory) forget(i uint32, a *Answer) {
	if i >= m.forgotten.Len() {
		m.forgotten.Extend(i + 1)
	}
	f := m.forgotten.Edit(i)
	if f.High == 0 || a.ID < f.Low {
		f.Low = a.ID
	}
	if f.Rising++; a.ID <= f.High {
		f.Rising = 0
	}
	f.High, f.GlobalSeq = max(f.High, a.ID), max(f.GlobalSeq, a.GlobalSeq)
	if m.Filtered {
		m.filter.add(i, a.ID)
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

// Restore fills a memory that has its accounts and no answers. index finds an account by its id.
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
			var added *Answer
			switch {
			case !ok:
				return fmt.Errorf("an answer to account %d, which is not open", a.Account)
			case n < len(older.Spared):
				added, _, _ = m.spared.add(i, a.Account, a.ID)
				m.members[i].highest = max(m.members[i].highest, a.ID)
			case len(older.Spared)+len(older.Forgotten) > 0:
				added, _, _ = m.addRecent(i, a.Account, a.ID)
			default: // nothing has retired yet, as in every checkpoint of release f7594b1
				added = m.Add(i, a.Account, a.ID)
			}
			*added = *a
		}
	}
	return nil
}
