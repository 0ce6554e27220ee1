// Package tags names the tags of FIX messages as the standard does.
package tags

// The tags that the gateway reads or writes, in the order of their numbers.
const (
	Account             = 1
	AvgPx               = 6
	BeginSeqNo          = 7
	ClOrdID             = 11
	Commission          = 12
	CommType            = 13
	CumQty              = 14
	Currency            = 15
	EndSeqNo            = 16
	ExecID              = 17
	ExecInst            = 18
	ExecRefID           = 19
	LastPx              = 31
	LastQty             = 32
	MsgSeqNum           = 34
	MsgType             = 35
	NewSeqNo            = 36
	OrderID             = 37
	OrderQty            = 38
	OrdStatus           = 39
	OrdType             = 40
	OrigClOrdID         = 41
	PossDupFlag         = 43
	Price               = 44
	RefSeqNum           = 45
	SenderCompID        = 49
	SendingTime         = 52
	Side                = 54
	Symbol              = 55
	TargetCompID        = 56
	Text                = 58
	TimeInForce         = 59
	TransactTime        = 60
	TradeDate           = 75
	PositionEffect      = 77
	Signature           = 89
	SignatureLength     = 93
	RawData             = 96
	PossResend          = 97
	EncryptMethod       = 98
	StopPx              = 99
	CxlRejReason        = 102
	OrdRejReason        = 103
	HeartBtInt          = 108
	MaxFloor            = 111
	TestReqID           = 112
	OnBehalfOfCompID    = 115
	OnBehalfOfSubID     = 116
	OrigSendingTime     = 122
	GapFillFlag         = 123
	DeliverToCompID     = 128
	DeliverToSubID      = 129
	ResetSeqNumFlag     = 141
	OnBehalfOfLocation  = 144
	DeliverToLocation   = 145
	NoRelatedSym        = 146
	ExecType            = 150
	LeavesQty           = 151
	ContractMultiplier  = 231
	MDReqID             = 262
	SubscriptionRequest = 263
	MarketDepth         = 264
	MDUpdateType        = 265
	AggregatedBook      = 266
	NoMDEntryTypes      = 267
	NoMDEntries         = 268
	MDEntryType         = 269
	MDEntryPx           = 270
	MDEntrySize         = 271
	MDEntryDate         = 272
	MDEntryTime         = 273
	MDEntryID           = 278
	MDUpdateAction      = 279
	MDReqRejReason      = 281
	SecurityReqID       = 320
	SecurityResponseID  = 322
	TradingSessionID    = 336
	NumberOfOrders      = 346
	RefTagID            = 371
	RefMsgType          = 372
	SessionRejectReason = 373
	RestatementReason   = 378
	BusinessRejectRefID = 379
	BusinessReject      = 380
	TotNoRelatedSym     = 393
	ExpireDate          = 432
	CxlRejResponseTo    = 434
	CommCurrency        = 479
	SecondaryExecID     = 527
	MassCancelRequest   = 530
	MassCancelResponse  = 531
	MassCancelReject    = 532
	TotalAffectedOrders = 533
	MaturityDate        = 541
	NoSides             = 552
	Username            = 553
	Password            = 554
	SecurityListRequest = 559
	SecurityResult      = 560
	TradeRequestID      = 568
	TradeRequestType    = 569
	PreviouslyReported  = 570
	TradeReportID       = 571
	NoDates             = 580
	MassStatusReqID     = 584
	MassStatusReqType   = 585
	TradingSessionSubID = 625
	WorkingIndicator    = 636
	TotNumTradeReports  = 748
	TradeRequestResult  = 749
	TradeRequestStatus  = 750
	NextExpectedSeqNum  = 789
	OrdStatusReqID      = 790
	LastLiquidityInd    = 851
	LastFragment        = 893
	TotNumReports       = 911
	LastRptRequested    = 912
	CancelOnDisconnect  = 8013 // user-defined
)

// Header has the tags of headers and trailers that the session understands, or that change nothing.
var Header = []int{34, 35, 43, 49, 50, 52, 56, 57, 89, 93, 97, 115, 116, 122, 128, 129, 142, 143, 144, 145, 347, 369, 627, 628, 629, 630}

// Ignored has the tags that are accepted but have no effect: they are redundant here, or matter only to the sender.
var Ignored = []int{
	15, 21, 22, 48, 58, 60, 63, 64, 65, 75, 100, 106, 107, 114, 121, 167, 200, 203, 207, 229, 336, 354, 355, 376, 377, 386, 447, 448, 452, 453, 454, 455, 456, 460, 461,
	480, 481, 494, 513, 523, 526, 528, 529, 541, 544, 581, 582, 583, 589, 590, 591, 625, 635, 660, 762, 775, 802, 803, 854,
}
