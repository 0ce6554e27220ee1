package session

import (
	"cmp"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/internal/standard"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// refuse sends a Reject if there is a violation, and reports whether there is one.
func (s *Session) refuse(m wire.Message, v *standard.Violation) bool {
	if v != nil {
		s.executeGathered() // rejections keep the order of the messages
		s.Reject(m, v.Reason, v.Tag, v.Text)
	}
	return v != nil
}

// check finds the violations after which a connection goes on.
func check(m wire.Message) *standard.Violation {
	if len(RouteBack(m)) > routeBytesMax {
		return standard.Violated(standard.WrongValue, tags.OnBehalfOfCompID, "use at most %d bytes for all routing fields", routeBytesMax)
	}
	return cmp.Or(standard.Check(m), checkResent(m))
}

// checkResent checks that a resent message says when it was first sent. A gap fill has no original.
func checkResent(m wire.Message) *standard.Violation {
	if m.Get(tags.PossDupFlag) == "Y" && m.Get(tags.OrigSendingTime) == "" && m.Get(tags.MsgType) != "4" {
		return standard.Violated(standard.Missing, tags.OrigSendingTime, "is required with PossDupFlag (43) Y")
	}
	return nil
}

func checkRange(from, to int64) *standard.Violation {
	switch {
	case from < 1:
		return standard.Violated(standard.WrongValue, tags.BeginSeqNo, "use a number from 1")
	case to != 0 && to < from:
		return standard.Violated(standard.WrongValue, tags.EndSeqNo, "use a number from %d, or 0 for all", from)
	}
	return nil
}

// checkCompIDs finds a wrong CompID. It leaves a missing one to check.
func (s *Session) checkCompIDs(m wire.Message) *standard.Violation {
	for _, want := range []wire.Field{{Tag: tags.SenderCompID, Value: s.client}, {Tag: tags.TargetCompID, Value: s.server.config.CompID}} {
		if got := m.Get(want.Tag); got != "" && got != want.Value {
			return standard.Violated(standard.WrongCompID, want.Tag, "it changed after the logon")
		}
	}
	return nil
}

// checkTimes finds a wrong clock. It leaves a missing or malformed time to check.
func checkTimes(m wire.Message) *standard.Violation {
	at, ok := standard.Time(m.Get(tags.SendingTime))
	if ok && time.Since(at).Abs() > skewMax {
		return standard.Violated(standard.WrongTime, tags.SendingTime, "%s is not the time, %s: set the clock", Time(at), Time(time.Now()))
	}
	if !ok || m.Get(tags.PossDupFlag) != "Y" || m.Get(tags.MsgType) == "4" {
		return nil
	}
	if first, _ := standard.Time(m.Get(tags.OrigSendingTime)); first.Truncate(time.Second).After(at) { // SendingTime may lack decimals
		return standard.Violated(standard.WrongTime, tags.OrigSendingTime, "%s is after SendingTime (52)", Time(first))
	}
	return nil
}
