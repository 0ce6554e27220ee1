package exchangepb

// Refusal has a new name.
//
// Deprecated: Use [ErrorDetail].
type Refusal = ErrorDetail

// GetGlobal has a new name.
//
// Deprecated: Use [OrderResponse.GetGlobalSeq].
func (r *OrderResponse) GetGlobal() uint64 { return r.GetGlobalSeq() }

// GetUpdatesSkipped has a new name.
//
// Deprecated: Use [SettleResponse.GetUpdatesLate].
func (x *SettleResponse) GetUpdatesSkipped() uint64 { return x.GetUpdatesLate() }

// GetGlobal has a new name.
//
// Deprecated: Use [StateResponse.GetGlobalSeq].
func (x *StateResponse) GetGlobal() uint64 { return x.GetGlobalSeq() }
