package watch

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Named searches an instrument's shard for the account's latest order, amend or cancel with a client order id. It returns
// the order's id, or 0. It fails with rpcerr.ErrTrimmed if only a trimmed record may have the id.
func (h *Hub) Named(ctx context.Context, instrument string, account, clientID uint64) (id uint64, err error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return 0, err
	}
	id, mayLack, err := h.config.Storage.OrderNamed(ctx, symbol, account, clientID)
	if mayLack && err == nil {
		err = rpcerr.New(storagepb.Code_CODE_TRIMMED, "the older records of %s were trimmed: the lake has them", instrument)
	}
	return id, err
}
