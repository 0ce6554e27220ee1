package wire

import "errors"

// ErrQuota ends a reading that has used up its Quota.
var ErrQuota = errors.New("too many messages or keys")

// Quota is how many more inner messages, and keys of maps, a reading may find. A nil Quota has no end.
type Quota struct{ Messages, Keys int }

func (q *Quota) takeMessage() error {
	if q == nil {
		return nil
	}
	return take(&q.Messages)
}

func (q *Quota) takeKey() error {
	if q == nil {
		return nil
	}
	return take(&q.Keys)
}

func take(left *int) error {
	if *left == 0 {
		return ErrQuota
	}
	*left--
	return nil
}
