// Package errcode has the error codes of the futures API. ccxt maps each code to an exception, so bots get the
// exceptions that they expect.
package errcode

// The error codes.
const (
	Busy          = -1001 // try again
	TooMany       = -1003
	Unknown       = -1007 // the outcome is unknown
	NotSupported  = -1020
	Timestamp     = -1021
	Signature     = -1022
	Twice         = -1101
	Missing       = -1102
	UnknownName   = -1103
	NotNeeded     = -1106
	TimeInForce   = -1115
	OrderType     = -1116
	Side          = -1117
	Interval      = -1120
	Symbol        = -1121
	ListenKey     = -1125
	Invalid       = -1130
	OrderRefused  = -2010
	CancelRefused = -2011
	NoOrder       = -2013
	NoKey         = -2015
	MarginType    = -4046 // no change needed
	Volume        = -4005
	OffTick       = -4014
	OutsideLimits = -4016
	PositionMode  = -4059 // no change needed
	Funds         = -4050
	Closed        = -4141
	Path          = -5000
	WouldTrade    = -5022
	WouldTrigger  = -4142

	StartAfterEnd  = -1023
	Precision      = -1111
	Window         = -1131
	Margin         = -2019
	TriggersAtOnce = -2021
	ReduceOnly     = -2022
	PositionLimit  = -2027
	NegativePrice  = -4001
	NoVolume       = -4003
	ClientID       = -4015
	BelowLimit     = -4024
	Leverage       = -4028
	PositionSide   = -4060
	DuplicateID    = -4116
	UseAlgoOrder   = -4120
	ClosePosition  = -4136
	VolumeNotZero  = -4137
)
