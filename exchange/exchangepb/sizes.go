package exchangepb

const (
	// SettleBytesMax bounds a SettleRequest. It has room for 100,000 prices of 19 characters with the longest names.
	SettleBytesMax = 4 << 20
	// AnswerBytesMax has room for the largest answer: an account with positions in all instruments, asked for without a
	// limit. All other answers fit into gRPC's default of 4 MiB.
	AnswerBytesMax = 64 << 20
)
