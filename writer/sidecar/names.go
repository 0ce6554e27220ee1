package sidecar

import (
	"regexp"
	"strings"
)

// The writer's errors use the names of the Go package. The patterns below include the text around a name, so that they
// leave an instrument or a participant of the same name alone.
var (
	entryField = regexp.MustCompile(`: entry \d+(: [A-Z]\w+)?`)
	wordStart  = regexp.MustCompile(`([a-z])([A-Z])`)
	otherNames = strings.NewReplacer(
		"countinghouse: sequence", "sequence", " entries, not ", " events, not ", ": Tick ", ": tick ",
		": Lot ", ": lot ", ": Fields: ", ": fields: ", `: Base "`, `: base "`, `: Quote "`, `: quote "`, `: IDText "`, `: its own text id "`,
		"invalid: BacklogBytes ", "--backlog-bytes ", "invalid: TLSDir needs Shards", "--tls-dir needs --shards", "invalid: TLSDir: ", "--tls-dir: ",
		"invalid: Currency ", "--currency ", "invalid: MinorUnit ", "--minor-unit ",
		"invalid: FormerEngine needs Engine", "--former-engine needs --engine", "invalid: FormerEngine ", "--former-engine ", "invalid: Engine ", "--engine ",
		"one of TakerSide, NoTaker and TakerSideUnknown", "one of taker_side, no_taker and taker_side_unknown", "set NoTaker or TakerSideUnknown", "set no_taker or taker_side_unknown",
		"the option FormerEngine (--former-engine)", "--former-engine",
		"JournalKeep: ", "--journal-keep: ", "JournalBytes: ", "--journal-bytes: ", "the option Displace (--displace)", "--displace",
	)
)

// renamedError is an error of the writer with the names of sidecar.proto and of the flags.
type renamedError struct{ cause error }

func (e renamedError) Error() string {
	return entryField.ReplaceAllStringFunc(otherNames.Replace(e.cause.Error()), func(found string) string {
		return strings.ToLower(wordStart.ReplaceAllString(strings.Replace(found, "entry", "event", 1), "${1}_$2"))
	})
}

func (e renamedError) Unwrap() error { return e.cause }
