package finding

import "github.com/countinghouse/countinghouse/record"

// IndexID returns the id under which sorted tables have the sought records, among others.
func IndexID(sought Sought, id uint64) record.ID {
	return record.ID{Kind: soughts[sought].id, Value: id}
}

// IDs returns the ids by which a record is found; 0 for none.
func IDs(sought Sought, r *record.Record) (one, other uint64) {
	var keys [KeysMax]Key
	for _, key := range AppendKeys(keys[:0], r) {
		if key.Kind == soughts[sought].kinds[0] {
			one, other = key.Value, one
		}
	}
	return one, other
}

// SearchesAccounts reports whether the accounts' stream may have sought records.
func (q *Query) SearchesAccounts() bool { return q.Covers(AccountStream) }
