package storagepb

// Code_CODE_GIVEN_UP has a new name.
//
// Deprecated: Use [Code_CODE_ABANDONED].
const Code_CODE_GIVEN_UP = Code_CODE_ABANDONED //nolint:revive // the name that protoc generated

// Refusal has a new name.
//
// Deprecated: Use [ErrorDetail].
type Refusal = ErrorDetail

// GetRefusal has a new name.
//
// Deprecated: Use [AppendResponse.GetError].
func (x *AppendResponse) GetRefusal() *ErrorDetail { return x.GetError() }

// GetLastGlobal has a new name.
//
// Deprecated: Use [InstrumentStats.GetLastGlobalSeq].
func (x *InstrumentStats) GetLastGlobal() uint64 { return x.GetLastGlobalSeq() }

// GetGeneration has a new name.
//
// Deprecated: Use [Recovery.GetTimeline].
func (x *Recovery) GetGeneration() uint64 { return x.GetTimeline() }

// GetGivenUp has a new name.
//
// Deprecated: Use [Recovery.GetAbandoned].
func (x *Recovery) GetGivenUp() []*Member { return x.GetAbandoned() }

// GetGeneration has a new name.
//
// Deprecated: Use [StatusResponse.GetTimeline].
func (x *StatusResponse) GetGeneration() uint64 { return x.GetTimeline() }
