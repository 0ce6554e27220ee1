package fapi

// orderEvent is an ORDER_TRADE_UPDATE. Each order makes several, so it is a struct: a map costs more to fill and to encode.
type orderEvent struct {
	Kind  string      `json:"e"`
	Sent  int64       `json:"E"`
	Time  int64       `json:"T"`
	Order orderUpdate `json:"o"`
}

type orderUpdate struct {
	Symbol       string `json:"s"`
	Client       string `json:"c"`
	Side         string `json:"S"`
	Type         string `json:"o"`
	OriginalType string `json:"ot"`
	Force        string `json:"f"`
	Volume       int64  `json:"q,string"`
	Limit        string `json:"p"`
	What         string `json:"x"`
	Status       string `json:"X"`
	ID           uint64 `json:"i"`
	LastFilled   int64  `json:"l,string"`
	Filled       int64  `json:"z,string"`
	Time         int64  `json:"T"`
	PositionSide string `json:"ps"`
	ReduceOnly   bool   `json:"R"`
	Average      string `json:"ap,omitempty"` // empty if the prices of earlier fills are unknown, like Turnover
	Turnover     string `json:"Z,omitempty"`
	*fillUpdate         // nil unless the update is a trade
}

type fillUpdate struct {
	Price    string `json:"L"`
	Worth    string `json:"Y"`
	Trade    uint64 `json:"t"`
	Maker    bool   `json:"m"`
	Fee      string `json:"n"`
	FeeAsset string `json:"N"`
}
