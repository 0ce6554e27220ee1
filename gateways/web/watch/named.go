package watch

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/gateways/internal/search"
)

// ErrTooMany says that an account has more records than Named reads.
var ErrTooMany = fmt.Errorf("%w: give the order's number, or query the lake", search.ErrTooMany)

// Named searches an instrument's shard for the account's latest order, amend or cancel with a client order id. It returns
// the order's id, or 0.
func (h *Hub) Named(ctx context.Context, instrument string, account, clientID uint64) (id uint64, err error) {
	stream, err := search.Open(ctx, h.config.Storage, instrument, nil)
	if err != nil {
		return 0, err
	}
	id, err = stream.Named(ctx, account, clientID, search.RecordsMax)
	if errors.Is(err, search.ErrTooMany) {
		return 0, ErrTooMany
	}
	return id, err
}
