package clusters

import (
	"fmt"
	"time"
)

// End is where a cluster has ended. Its text is GLOBAL_SEQ-MARKS@TIME. The zero value is unknown.
type End struct {
	GlobalSeq uint64    // of the last record
	Marks     uint64    // how many of the last records are sequence marks, which no consumer gets
	Time      time.Time // no record is later; in UTC, so that entries can be compared
}

func (e End) String() string {
	return fmt.Sprintf("%d-%d@%s", e.GlobalSeq, e.Marks, e.Time.Format(time.RFC3339Nano))
}

// MarshalText implements encoding.TextMarshaler.
func (e End) MarshalText() ([]byte, error) { return []byte(e.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (e *End) UnmarshalText(text []byte) error {
	var globalSeq, marks uint64
	var instant string
	_, formErr := fmt.Sscanf(string(text), "%d-%d@%s", &globalSeq, &marks, &instant)
	at, timeErr := time.Parse(time.RFC3339, instant)
	if formErr != nil || timeErr != nil || marks > globalSeq {
		return fmt.Errorf(`%.70q: give what "countinghouse lake verify" prints, such as 1234-1@2026-01-02T15:04:05Z`, text)
	}
	*e = End{globalSeq, marks, at.UTC()}
	return nil
}
