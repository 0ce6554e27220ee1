// Package participant tracks the owners of accounts, and the restrictions on both.
package participant

import (
	"cmp"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// List has all accounts, by their indexes in the ledger. It is not goroutine-safe. The zero value is
// empty.
//
// Invariant: rules follows from the other fields.
type List struct {
	of      []record.Symbol // each account's owner, or zero
	rules   []rule          // by account index; most orders need nothing else
	stopped int             // accounts that are stopped or may only close

	accounts     map[uint32]*record.ParticipantState // by account index
	participants map[record.Symbol]*record.ParticipantState
}

// rule holds an account's checks: the stricter of its own and its participant's
// record.Trading, and whether the participant has limits.
type rule uint8

const (
	ruleTrading rule = 3
	ruleLimited rule = 4
)

// Open adds an account.
func (l *List) Open(participant record.Symbol) {
	l.of, l.rules = append(l.of, participant), append(l.rules, 0)
	l.update(uint32(len(l.of) - 1))
}

// Of returns the owner of account i, or zero.
func (l *List) Of(i uint32) record.Symbol { return l.of[i] }

// All returns each account's owner. The caller must not modify the slice.
func (l *List) All() []record.Symbol { return slices.Clip(l.of) }

// Has reports whether the participant owns any account.
func (l *List) Has(participant record.Symbol) bool {
	return participant != record.Symbol{} && slices.Contains(l.of, participant)
}

// Trading returns which orders account i may send.
func (l *List) Trading(i uint32) record.Trading { return record.Trading(l.rules[i] & ruleTrading) }

// Refuses reports whether account i may not send orders with the given offset.
func (l *List) Refuses(i uint32, offset record.Offset) bool {
	return l.rules[i] != 0 && l.Trading(i).Refuses(offset)
}

// Limited reports whether the participant of account i limits orders.
func (l *List) Limited(i uint32) bool { return l.rules[i]&ruleLimited != 0 }

// Limits returns the state of the participant of account i if it limits orders, else nil.
func (l *List) Limits(i uint32) *record.ParticipantState {
	if !l.Limited(i) {
		return nil
	}
	return l.participants[l.of[i]]
}

// ByOperator reports whether an operator has forbidden account i to send orders with the given offset.
func (l *List) ByOperator(i uint32, offset record.Offset) bool {
	own, of := l.accounts[i], l.participants[l.of[i]]
	return own != nil && own.Operator.Refuses(offset) || of != nil && of.Operator.Refuses(offset)
}

// Stopped returns the number of accounts that are stopped or may only close.
func (l *List) Stopped() int { return l.stopped }

// Restricted returns the indexes of the accounts that are stopped or may only close.
func (l *List) Restricted() (accounts []uint32) {
	for i := range l.rules {
		if l.Trading(uint32(i)) != record.Allowed {
			accounts = append(accounts, uint32(i))
		}
	}
	return accounts
}

// State returns the restrictions of account i, whose id is account, or of a participant if
// account is 0. Its header is zero.
func (l *List) State(participant record.Symbol, account uint64, i uint32) record.ParticipantState {
	state := l.participants[participant]
	if account != 0 {
		participant, state = record.Symbol{}, l.accounts[i]
	}
	if state == nil {
		return record.ParticipantState{Account: account, Participant: participant}
	}
	return *state
}

// Set replaces what State returns.
func (l *List) Set(state record.ParticipantState, i uint32) {
	state.Header = record.Header{}
	if state.Account != 0 {
		set(&l.accounts, i, state)
		l.update(i)
		return
	}
	set(&l.participants, state.Participant, state)
	for i, of := range l.of {
		if of == state.Participant {
			l.update(uint32(i))
		}
	}
}

// set keeps a state unless it restricts nothing.
func set[K comparable](in *map[K]*record.ParticipantState, key K, state record.ParticipantState) {
	if state == (record.ParticipantState{Account: state.Account, Participant: state.Participant}) {
		delete(*in, key)
		return
	}
	if *in == nil {
		*in = make(map[K]*record.ParticipantState)
	}
	(*in)[key] = &state
}

// update derives the rule of account i.
func (l *List) update(i uint32) {
	var now rule
	if own := l.accounts[i]; own != nil {
		now = rule(own.Trading())
	}
	if of := l.participants[l.of[i]]; of != nil {
		now = max(now, rule(of.Trading()))
		if of.LimitsOrders() {
			now |= ruleLimited
		}
	}
	if l.Trading(i) != record.Allowed {
		l.stopped--
	}
	if l.rules[i] = now; l.Trading(i) != record.Allowed {
		l.stopped++
	}
}

// States returns all restrictions as record bodies: participants by name, then accounts by id.
func (l *List) States() []record.Record {
	all := slices.AppendSeq(slices.Collect(maps.Values(l.participants)), maps.Values(l.accounts))
	slices.SortFunc(all, func(a, b *record.ParticipantState) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), a.Participant.Compare(b.Participant))
	})
	records := make([]record.Record, len(all))
	for i := range all {
		*records[i].ParticipantState() = *all[i]
		records[i].Begin(record.TypeParticipantState)
	}
	return records
}
